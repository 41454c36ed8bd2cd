package ingress

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/procfs"
)

func orFatal(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func dialBench(b *testing.B, address string) net.Conn {
	c, err := net.Dial("tcp", address)
	orFatal(b, err)
	b.Cleanup(func() { c.Close() })
	orFatal(b, c.SetDeadline(time.Now().Add(4*time.Minute)))
	return c
}

func fetch(c net.Conn, r *bufio.Reader, path string) error {
	fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path, shop)
	return answered(r)
}

func beginUploads(b *testing.B, address string, count, size int) (uploads []net.Conn) {
	for range count {
		c := dialBench(b, address)
		fmt.Fprintf(c, "POST / HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n", shop, size)
		uploads = append(uploads, c)
	}
	return uploads
}

// gunicorn starts two of Gunicorn's default workers, which each serve one request at a time.
func gunicorn(b *testing.B) string {
	const application = `def application(environ, start):
    environ["wsgi.input"].read()
    start("200 OK", [("Content-Length", "2")])
    return [b"ok"]
`
	l, err := net.Listen("tcp", "127.0.0.1:0")
	orFatal(b, err)
	defer l.Close()
	socket, err := l.(*net.TCPListener).File()
	orFatal(b, err)
	defer socket.Close()
	cmd := exec.Command("gunicorn", "--workers", "2", "--bind", "fd://3", "page")
	cmd.Dir, cmd.ExtraFiles = b.TempDir(), []*os.File{socket}
	orFatal(b, os.WriteFile(filepath.Join(cmd.Dir, "page.py"), []byte(application), 0o600))
	if err := cmd.Start(); err != nil {
		b.Skip(err)
	}
	b.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt)
		_ = cmd.Wait()
	})
	return l.Addr().String()
}

// BenchmarkSlowUploads requests Gunicorn's pages through the ingress and nginx in turns, while each receives 100 uploads
// at 10 kB/s.
func BenchmarkSlowUploads(b *testing.B) {
	proxies := []string{child(b, "ingress", gunicorn(b)), nginx(b, gunicorn(b))}
	var uploads, visitors []net.Conn
	for _, address := range proxies {
		uploads = append(uploads, beginUploads(b, address, 100, 1_000_000)...)
		visitors = append(visitors, dialBench(b, address))
	}
	go func() {
		for tick := time.Tick(100 * time.Millisecond); b.Context().Err() == nil; <-tick {
			for _, c := range uploads {
				_, _ = c.Write(make([]byte, 1000))
			}
		}
	}()
	var took [2][]time.Duration
	for b.Loop() {
		for i, c := range visitors {
			r, began := bufio.NewReader(c), time.Now()
			orFatal(b, fetch(c, r, "/"))
			took[i] = append(took[i], time.Since(began))
		}
	}
	b.ReportMetric(median(took[0]).Seconds()*1000, "ms")
	b.ReportMetric(median(took[0]).Seconds()/median(took[1]).Seconds(), "x-nginx")
}

func median[T time.Duration | float64](values []T) T {
	slices.Sort(values)
	return values[len(values)/2]
}

func reportPeakMemory(b *testing.B, pid int) {
	process, err := procfs.NewProc(pid)
	orFatal(b, err)
	status, err := process.NewStatus()
	orFatal(b, err)
	b.ReportMetric(float64(status.VmHWM>>20), "memory-MiB")
}

// BenchmarkThousandUploads sends 3 MiB of each upload, which together exceeds the limits of memory and disk.
func BenchmarkThousandUploads(b *testing.B) {
	address, pid := childOf(b, os.Args[0], "ingress", child(b, "pod", ""))
	uploads, chunk := beginUploads(b, address, 1000, 4<<20), make([]byte, 64<<10)
	var peak int64
	for range 48 {
		for _, c := range uploads {
			_, err := c.Write(chunk)
			orFatal(b, err)
		}
		peak = max(peak, sizeOfOpenFiles(pid))
	}
	b.ReportMetric(float64(peak>>20), "disk-MiB")
	reportPeakMemory(b, pid)
}

func sizeOfOpenFiles(pid int) (sum int64) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			sum += info.Size()
		}
	}
	return sum
}

// BenchmarkMillionPaths requests paths that consist of letters, so that none counts as an identifier.
func BenchmarkMillionPaths(b *testing.B) {
	address, pid := childOf(b, os.Args[0], "ingress", child(b, "pod", ""))
	var visitors sync.WaitGroup
	for first := range benchConnections {
		c := dialBench(b, address)
		visitors.Go(func() {
			r := bufio.NewReader(c)
			for n := first; n < 1_000_000; n += benchConnections {
				word := strings.Map(func(digit rune) rune { return digit - '0' + 'a' }, strconv.Itoa(n))
				if err := fetch(c, r, "/"+word); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	visitors.Wait()
	reportPeakMemory(b, pid)
}

// BenchmarkAgainstRelease compares small requests with the ingress of format 5, in many short turns.
func BenchmarkAgainstRelease(b *testing.B) {
	dir := b.TempDir()
	build := exec.Command("sh", "-ec", `git -C ../.. archive ef38018e | tar -x -C "$0"; go -C "$0" test -vet=off -c ./node/ingress`, dir)
	if out, err := build.CombinedOutput(); err != nil {
		b.Skipf("cannot build the release: %s", out)
	}
	pod := child(b, "pod", "")
	released, _ := childOf(b, filepath.Join(dir, "ingress.test"), "ingress", pod)
	current := child(b, "ingress", pod)
	var ratios []float64
	for b.Loop() {
		before, _ := load(b, nil, released, 2000)
		after, _ := load(b, nil, current, 2000)
		ratios = append(ratios, after.Seconds()/before.Seconds())
	}
	b.ReportMetric(median(ratios), "x-release")
}
