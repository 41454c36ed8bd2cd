package evaluator

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// typeSlots is how many resource types a child keeps, so that each is sent once for all its instances.
const typeSlots = 16

// child is a process that runs Serve. One call uses it at a time.
type child struct {
	cmd   *exec.Cmd
	in    io.WriteCloser
	out   *bufio.Reader
	types [typeSlots]*object.ResourceType
	next  int         // the slot for the next new type
	idle  *time.Timer // ends it; set while the pool has it
}

var errLongReply = errors.New("the reply is too long")

func startChild(cmd *exec.Cmd) (*child, error) {
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot start a process to evaluate HCL: %w", err)
	}
	return &child{cmd: cmd, in: in, out: bufio.NewReaderSize(out, 64<<10)}, nil
}

// exchange sends a call and returns the line of its reply, which may have most bytes. After an error the
// child has ended.
func (c *child) exchange(ctx context.Context, q *call, most int64) ([]byte, error) {
	c.assignSlot(q)
	interrupted := context.AfterFunc(ctx, func() { _ = c.cmd.Process.Kill() }) // it may have ended already
	err := json.NewEncoder(c.in).Encode(q)
	var line []byte
	if err == nil {
		line, err = c.readLine(most)
	}
	if !interrupted() {
		err = ctx.Err()
	}
	if err == nil {
		return line, nil
	}
	if ended := c.end(); ctx.Err() == nil && !errors.Is(err, errLongReply) {
		return nil, errors.Join(ended, err)
	}
	return nil, err
}

// assignSlot leaves the type out of a call if the child has it.
func (c *child) assignSlot(q *call) {
	if q.Type == nil {
		return
	}
	for i, t := range c.types {
		if t == q.Type {
			q.TypeSlot, q.Type = i, nil
			return
		}
	}
	q.TypeSlot, c.types[c.next], c.next = c.next, q.Type, (c.next+1)%typeSlots
}

func (c *child) readLine(most int64) (line []byte, err error) {
	for {
		part, err := c.out.ReadSlice('\n')
		if line = append(line, part...); int64(len(line)) > most {
			return nil, errLongReply
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return line, err
		}
	}
}

// end ends the process and returns how it has ended.
func (c *child) end() error {
	_ = c.cmd.Process.Kill() // it may have ended already
	return c.cmd.Wait()
}
