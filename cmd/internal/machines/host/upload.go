package host

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines/programs"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

const progressPeriod = 5 * time.Second

func (h *Host) upload(ctx context.Context, p *programs.Program) error {
	args := []string{p.Version, string(p.Packager), p.SHA256}
	earlier, err := h.conn.Run(ctx, ssh.Command{Script: script("uploaded.sh"), Args: args})
	if err != nil {
		return err
	}
	if bytes.HasPrefix(earlier, []byte(p.SHA256+" ")) {
		return nil
	}
	content, err := p.Open()
	if err != nil {
		return err
	}
	defer content.Close()
	packed := compress(&meter{from: content, report: h.Progress, reported: time.Now()})
	defer packed.Close()
	return h.change(ctx, "upload Berth from "+p.Origin, ssh.Command{Script: script("upload.sh"), Args: args, Stdin: packed})
}

// compress uses gzip, which every supported system can read.
func compress(content io.Reader) io.ReadCloser {
	r, w := io.Pipe()
	go func() {
		packer, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
		_, err := io.Copy(packer, content)
		w.CloseWithError(errors.Join(err, packer.Close()))
	}()
	return r
}

// meter reports from time to time how much has been read.
type meter struct {
	from     io.Reader
	report   func(string)
	read     object.Bytes
	reported time.Time
}

func (m *meter) Read(p []byte) (int, error) {
	n, err := m.from.Read(p)
	m.read += object.Bytes(n)
	if time.Since(m.reported) >= progressPeriod {
		m.reported = time.Now()
		m.report(m.read.Human() + " of the program uploaded")
	}
	return n, err
}
