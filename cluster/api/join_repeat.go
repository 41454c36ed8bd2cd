package api

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// repeatedJoinsSince is the format in which the records of certificates name their requests.
const repeatedJoinsSince = 5

func isMachine(role object.Role) bool { return role == object.RoleMaster || role == object.RoleNode }

func requestDigest(req *object.JoinRequest) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(req.CSR)))
}

// repeatsJoin reports whether a machine has already joined with this very request, and has not been removed since.
// It has then lost the answer, and gets another one without a further use of the token.
func repeatsJoin(v *state.Snapshot, t *object.Token, req *object.JoinRequest) bool {
	removedMaster := t.Spec.Role == object.RoleMaster && !slices.Contains(t.Spec.Joined, req.Name)
	if !isMachine(t.Spec.Role) || removedMaster {
		return false
	}
	digest := requestDigest(req)
	for r := range state.All[*object.Certificate](v, object.KindCertificate) {
		same := r.Spec.Request == digest && r.Spec.Token == t.Name && r.Spec.Holder == req.Name
		if same && r.Spec.Revoked.IsZero() {
			return true
		}
	}
	return false
}
