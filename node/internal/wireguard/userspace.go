package wireguard

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/ipc"
	"golang.zx2c4.com/wireguard/tun"
)

// readyLine is what Serve writes when its device can be configured.
const readyLine = "ready\n"

// startTime limits the wait for that line.
const startTime = time.Minute

// Serve runs a device with wireguard-go until the device is deleted or ctx ends.
func Serve(ctx context.Context, name string, ready io.Writer) error {
	link, err := tun.CreateTUN(name, device.DefaultMTU)
	if err != nil {
		return fmt.Errorf("cannot create the TUN device %s: %w", name, err)
	}
	d := device.NewDevice(link, conn.NewDefaultBind(), device.NewLogger(device.LogLevelSilent, ""))
	defer d.Close()
	if err := d.Up(); err != nil { // so that a port in use is an error of the configuration
		return err
	}
	socket, err := ipc.UAPIOpen(name)
	if err != nil {
		return err
	}
	defer socket.Close()
	listener, err := ipc.UAPIListen(name, socket)
	if err != nil {
		return err
	}
	defer listener.Close()
	failed := make(chan error, 1)
	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				failed <- err
				return
			}
			go d.IpcHandle(c)
		}
	}()
	if _, err := io.WriteString(ready, readyLine); err != nil {
		return err
	}
	select {
	case err = <-failed:
	case <-d.Wait():
	case <-ctx.Done():
	}
	return err
}

// StartUserspace starts the process that calls Serve. It outlives the agent, because its device would end with it.
func (d *Device) StartUserspace() error {
	if len(d.cfg.Fallback) == 0 {
		return errors.New("no program is configured for it")
	}
	cmd := exec.Command(d.cfg.Fallback[0], append(slices.Clone(d.cfg.Fallback[1:]), d.cfg.Name)...)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = "/", []string{}, &syscall.SysProcAttr{Setsid: true}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}
	defer time.AfterFunc(startTime, func() { _ = cmd.Process.Kill() }).Stop()
	lines := bufio.NewReader(out)
	if line, _ := lines.ReadString('\n'); line != readyLine {
		rest, _ := io.ReadAll(lines) // the exit code says enough without it
		return errors.Join(cmd.Wait(), errors.New(strings.TrimSpace(line+string(rest))))
	}
	go func() {
		_, _ = io.Copy(io.Discard, lines) // until the process ends
		_ = cmd.Wait()                    // whatever the cause is, the device is gone
		d.cfg.Wake()
	}()
	return nil
}
