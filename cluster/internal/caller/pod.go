package caller

import (
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// podLogin is the start of the login in a pod's certificate; the pod's namespace, name and creation
// follow, as in pod:tools/dashboard-5c1f-0/4711. No identity provider has such a name. The
// certificate has no record of its own: it is valid while that pod runs.
const podLogin = "pod:"

// PodLogin returns the login for the certificate of a pod.
func PodLogin(p *object.Pod) string {
	return podLogin + p.Namespace + "/" + p.Name + "/" + strconv.FormatUint(p.Created, 10)
}

// ParsePodLogin returns the pod that a login names, and when it was created.
func ParsePodLogin(login string) (ref object.Ref, created uint64, ok bool) {
	parts := strings.Split(strings.TrimPrefix(login, podLogin), "/")
	if !strings.HasPrefix(login, podLogin) || len(parts) != 3 {
		return ref, 0, false
	}
	created, err := strconv.ParseUint(parts[2], 10, 64)
	return object.Ref{Kind: object.KindPod, Namespace: parts[0], Name: parts[1]}, created, err == nil
}

// podOfLogin returns the pod that a login names, or an error if it no longer runs. It adds the pod
// to deps, unless that is nil.
func podOfLogin(v *state.Snapshot, login string, deps *[]object.Ref) (*object.Pod, error) {
	ref, created, ok := ParsePodLogin(login)
	if !ok {
		return nil, &object.Error{Code: object.CodeUnauthorized, Message: "the certificate names no pod"}
	}
	addDependency(deps, ref)
	p, ok := state.Find[*object.Pod](v, ref)
	if !ok || p.Created != created || p.Spec.Node == "" || p.Terminal() {
		return nil, &object.Error{Code: object.CodeUnauthorized, Message: "the certificate of pod " + ref.Namespace + "/" + ref.Name + " ended with the pod"}
	}
	return p, nil
}

// WorkloadName returns the name of a pod in histories and grants: its workload, such as
// deployment/tools/dashboard. No person has a name with a slash (see pki.CheckName).
func WorkloadName(v *state.Snapshot, p *object.Pod) string {
	if workload, ok := v.OneOffWorkload(p); ok {
		return workload.Ref().String()
	}
	ref := p.Ref()
	for owner := p.Owner; !owner.IsZero(); {
		ref = owner
		o, ok := v.Get(owner)
		if !ok {
			break
		}
		owner = o.Head().Owner
	}
	return ref.String()
}

// IsPodLogin reports whether a login is that of a pod.
func IsPodLogin(login string) bool { return strings.HasPrefix(login, podLogin) }

// CheckPod returns an error if the pod that a login names no longer runs.
func CheckPod(v *state.Snapshot, login string) error {
	_, err := podOfLogin(v, login, nil)
	return err
}
