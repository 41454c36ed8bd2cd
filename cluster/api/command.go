package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/berthdev/berth/cluster/api/internal/serve"
	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// getExec connects the client to a program that the agent of the pod's node runs.
func (s *Server) getExec(w http.ResponseWriter, r *http.Request) error {
	command := r.URL.Query()["command"]
	if len(command) == 0 || command[0] == "" {
		return &object.Error{Code: object.CodeInvalid, Message: "there is no command to run", Hint: "?command=PROGRAM&command=ARGUMENT; berth exec does it."}
	}
	return s.command(w, r, "exec", object.CommandRequest{Action: object.CommandExec, Program: command[0]})
}

// getFiles connects the client to an archive of files that the agent reads or writes.
func (s *Server) getFiles(w http.ResponseWriter, r *http.Request) error {
	direction := "from"
	if r.URL.Query().Has("write") {
		direction = "to"
	}
	return s.command(w, r, "files", object.CommandRequest{Action: object.CommandCopy, Direction: direction})
}

// command proxies a websocket to an agent. The agent does nothing before the client's first
// message, which is not forwarded before the leader has admitted the command.
func (s *Server) command(w http.ResponseWriter, r *http.Request, route string, q object.CommandRequest) error {
	if !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		return &object.Error{Code: object.CodeInvalid, Message: "this is a websocket, not a page", Hint: "berth exec and berth cp speak it."}
	}
	if err := sameOrigin(r); err != nil {
		return err
	}
	ctx, stop := s.whileNodeLives(r)
	defer stop()
	var node string
	return s.proxyToPod(w, r.WithContext(ctx), object.MayExec, func(v *state.Snapshot, p *object.Pod, query url.Values) (string, error) {
		var err error
		q.Container, err = pickContainer(v.Template(p), p.Ref(), query.Get("container"))
		query.Del("container")
		node = p.Spec.Node
		return "/v1/" + route + "/" + p.Namespace + "/" + p.Name + "/" + q.Container, err
	}, func(resp *http.Response) error {
		switch {
		case resp.StatusCode == http.StatusSwitchingProtocols:
			if err := s.admitCommand(r, q); err != nil {
				return err
			}
			s.beginStream(r, describeCommand(q))
			return nil
		case resp.StatusCode == http.StatusNotFound && !strings.HasPrefix(resp.Header.Get("Content-Type"), "application/json"):
			e := object.Errorf(object.CodeInvalid, object.Ref{Kind: object.KindNode, Name: node}, "runs an older release of Berth, which cannot do this")
			e.Hint = "Install the masters' release there, " + s.Version + "."
			return e
		}
		return nil
	})
}

// nodeEvery is how often a stream to a node checks that the node is not lost.
const nodeEvery = time.Second

// whileNodeLives returns a context that ends when the node of a request's pod is lost, with that as
// its cause: a node without power does not close its connections.
func (s *Server) whileNodeLives(r *http.Request) (context.Context, context.CancelFunc) {
	pod := object.Ref{Kind: object.KindPod, Namespace: r.PathValue("namespace"), Name: r.PathValue("name")}
	return s.untilError(r.Context(), nodeEvery, func() error {
		v := s.Cluster.Snapshot()
		p, ok := state.Find[*object.Pod](v, pod)
		if !ok || p.Spec.Node == "" {
			return nil // its agent ends the stream, or this master does not know its node yet
		}
		_, err := agentOf(v, p.Spec.Node)
		return err
	})
}

// sameOrigin refuses a websocket that a page of another site opens: browsers present their
// user's certificate for it.
func sameOrigin(r *http.Request) error {
	origin := r.Header.Get("Origin")
	if u, err := url.Parse(origin); origin == "" || err == nil && strings.EqualFold(u.Host, r.Host) {
		return nil
	}
	return &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("a page of %s cannot run commands here", brief.Quote(origin))}
}

// admitCommand asks the leader to admit a command.
func (s *Server) admitCommand(r *http.Request, q object.CommandRequest) error {
	ctx, pod := r.Context(), object.Ref{Kind: object.KindPod, Namespace: r.PathValue("namespace"), Name: r.PathValue("name")}
	l := s.Cluster.Leader()
	if l.Self {
		return s.recordCommand(ctx, pod, q)
	}
	if l.API == "" {
		return noLeader(l)
	}
	b, err := json.Marshal(q)
	if err != nil {
		return err
	}
	ctx, stop := s.whileLeading(ctx, l)
	defer stop()
	ask, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+l.API+"/v1/namespaces/"+pod.Namespace+"/pods/"+pod.Name+"/exec", bytes.NewReader(b))
	if err != nil {
		return err
	}
	who := identityOf(ctx)
	ask.Header.Set("Content-Type", "application/json")
	ask.Header.Set(object.FormatHeader, strconv.Itoa(object.Format))
	ask.Header.Set(forwardedHeader, s.Name)
	setSender(ask.Header, who)
	ask.Header.Set(object.OverrideHeader, r.Header.Get(object.OverrideHeader))
	resp, err := s.transport(object.RoleMaster, l.Name).RoundTrip(ask)
	if err != nil {
		return s.leaderError(r, l, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	var f serve.Failure
	if err := json.NewDecoder(resp.Body).Decode(&f); err != nil || f.Err == nil {
		return object.Errorf(object.CodeUnavailable, object.Ref{}, "the leader %s answered %s", l.Name, resp.Status)
	}
	return f.Err
}

// describeCommand returns a command as events name it: "ran sh in container web".
func describeCommand(q object.CommandRequest) string {
	if q.Action == object.CommandCopy {
		return "copied files " + q.Direction + " container " + q.Container
	}
	return "ran " + programName(q.Program) + " in container " + q.Container
}

type execInput struct {
	Namespace string `path:"namespace"`
	Name      string `path:"name"`
	Body      body[object.CommandRequest]
}

func (s *Server) postExec(ctx context.Context, in *execInput) (*answer[object.Written], error) {
	q, err := in.Body.get()
	if err != nil {
		return nil, err
	}
	if q.Action != object.CommandExec && q.Action != object.CommandCopy {
		return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("action is exec or cp, not %s", brief.Quote(q.Action))}
	}
	if err := s.recordCommand(ctx, object.Ref{Kind: object.KindPod, Namespace: in.Namespace, Name: in.Name}, q); err != nil {
		return nil, err
	}
	return &answer[object.Written]{Body: object.Written{Index: s.Cluster.Snapshot().Index()}}, nil
}

// longestProgram is how much of a program's name is recorded.
const longestProgram = 200

// programName returns a program's name as events have it. A whole shell line that was given as one
// word by mistake may contain a password, so it is cut at the first space or =.
func programName(program string) string {
	if i := strings.IndexFunc(program, func(r rune) bool { return unicode.IsSpace(r) || r == '=' }); i > 0 {
		program = program[:i]
	}
	return brief.Cut(program, longestProgram)
}

// recordCommand refuses a command that a policy forbids, or records an event about it. Leader only.
func (s *Server) recordCommand(ctx context.Context, pod object.Ref, q object.CommandRequest) error {
	s.recording.Lock() // equal commands share one event, so concurrent writes would conflict
	defer s.recording.Unlock()
	author := identityOf(ctx).Author()
	what := describeCommand(q)
	_, err := s.committer(ctx).Propose(ctx, author, what, func(v *state.Snapshot, c *object.Changeset) error {
		p, ok := state.Find[*object.Pod](v, pod)
		if !ok {
			return s.readerAt(ctx, v).NotFound(pod)
		}
		if err := s.mayReach(ctx, pod, object.MayExec); err != nil {
			return err
		}
		if workload, ok := v.OneOffWorkload(p); ok {
			p = asPodOf(p, v.WithTemplate(workload))
		}
		overridden, err := s.committer(ctx).AdmitCommand(v, c, p, q.Action, requestOf(ctx).OverridePolicy)
		if err != nil {
			return err
		}
		recordEvent := func(level, reason, message string) {
			state.Tell(v, c, pod, object.EventSpec{Level: level, Reason: reason, Source: "exec", Last: c.Time, Message: author + " " + message})
		}
		if !s.readerAt(ctx, v).May.Controls(p) { // a controller does it every few seconds
			recordEvent("info", q.Action, what)
		}
		if overridden != "" {
			recordEvent("warning", "policy_overridden", "overrode policy "+overridden)
		}
		return nil
	})
	return err
}
