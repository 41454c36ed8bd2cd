package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/berthdev/berth/cluster/api/internal/serve"
	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/internal/commit"
	"github.com/berthdev/berth/cluster/internal/diskusage"
	"github.com/berthdev/berth/cluster/internal/imagearchive"
	"github.com/berthdev/berth/cluster/internal/imports"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/rights"
	"github.com/berthdev/berth/cluster/state"
)

// spoolReserve is the disk space that an upload leaves for Raft.
const spoolReserve = 256 << 20

func (s *Server) importRoutes() {
	writers := access{roles: onlyAdmin, users: true, whole: true, leader: needLeader, limit: smallBody}
	s.plain(op("POST", "/v1/images", "Import an OCI or Docker archive for the whole cluster, or into a namespace", "nodes"), access{roles: onlyAdmin, users: true, leader: needLeader, limit: fileBody, stream: true}, s.postImages)
	s.plain(op("GET", imageArchivePath, "A built or imported image as an OCI archive", "nodes"), access{roles: onlyAdmin, users: true, stream: true}, s.getImageArchive)
	typed(s, op("POST", "/v1/images/missing", "The blobs that an import has to upload", "nodes"), writers, withBody(s.postMissing))
	typed(s, op("POST", "/v1/images/remove", "Remove imported images", "nodes"), writers, withBody(s.postRemoveImages))
	typed(s, op("POST", "/v1/images/configs", "Record the configuration of an image that is pinned without a plan", "nodes"), writers, withBody(s.postImageConfig))
	typed(s, op("GET", "/v1/images/source", "The record of an imported image and the nodes that have it", "nodes"), access{roles: onlyNode, whole: true, leader: needReads}, s.getImageSource)
	s.plain(op("GET", "/v1/nodes/{name}/blobs/{digest}", "A blob of an imported image, for a node that cannot reach its peer", "nodes"), access{roles: onlyNode, stream: true}, s.getBlob)
}

// KeepImages keeps copies of imported and pinned images until ctx ends. The leader calls it.
func (s *Server) KeepImages(ctx context.Context) {
	var restoring sync.WaitGroup
	defer restoring.Wait()
	restoring.Go(func() { s.restoreImages(ctx) })
	s.imageKeeper().Run(ctx)
}

func (s *Server) imports(author string) *imports.Service {
	committer := commit.Committer{Cluster: s.Cluster, Now: s.Now}
	return &imports.Service{State: s.Cluster.Snapshot, Nodes: imageNodes{s}, Agents: imageNodes{s}, Format: s.Cluster.Format, Now: s.Now, Log: s.Log,
		Propose: func(ctx context.Context, reason string, build func(*state.Snapshot, *object.Changeset) error) error {
			_, err := committer.Propose(ctx, author, reason, build)
			return err
		}}
}

// recordsImages reports whether the masters and some nodes can keep imported images.
func (s *Server) recordsImages() bool {
	return s.Cluster.Format() >= object.KindImageRecord.Since() && imports.Supported(s.Cluster.Snapshot())
}

// mayImport returns an error unless the client may change the images of a namespace, or of the whole cluster.
func (s *Server) mayImport(ctx context.Context, namespace string) error {
	if namespace == "" { // the pods of all namespaces run these images, privileged ones too
		return s.requireClusterImages(ctx, "give images to")
	}
	if err := checkImageNamespace(namespace); err != nil {
		return err
	}
	ref, may := object.Ref{Kind: object.KindNamespace, Name: namespace}, s.reader(ctx).May
	switch {
	case !writesWorkloads(may, namespace):
		return may.Refuse(may.Need(ref, "change the images of", object.Right{May: object.MayWrite, Kind: object.KindDeployment, Namespace: namespace}, ""))
	case !imports.NamespaceExists(s.Cluster.Snapshot(), namespace) && !createsNamespace(may, namespace):
		return &object.Error{Code: object.CodeInvalid, Ref: ref, Message: "does not exist, and you may not create it", Hint: "Check the name with berth get namespaces, or ask an administrator to create it."}
	case !s.recordsImages():
		return &object.Error{Code: object.CodeInvalid, Message: "this cluster cannot keep images for a namespace", Hint: "Upgrade the masters and the nodes first. Simulated nodes store no images."}
	}
	return nil
}

// requireClusterImages returns an error unless the client has the right for the images of the whole cluster.
func (s *Server) requireClusterImages(ctx context.Context, verb string) error {
	err := s.requireRight(ctx, object.Ref{Kind: object.KindNode, Name: "*"}, object.Right{May: object.MayWrite, Kind: object.KindNode, Host: true}, verb)
	if e, ok := errors.AsType[*object.Error](err); ok && e.Code == object.CodeForbidden {
		e.Hint = strings.TrimSpace("For the images of one namespace, add -n NAMESPACE. " + e.Hint)
	}
	return err
}

func checkImageNamespace(namespace string) error {
	if !object.IsName(namespace) {
		return object.Errorf(object.CodeInvalid, object.Ref{}, "%q is not the name of a namespace", brief.Quote(namespace))
	}
	return nil
}

// writesWorkloads reports whether an identity may write some kind of workload in a namespace.
func writesWorkloads(may *rights.View, namespace string) bool {
	return slices.ContainsFunc(object.Workloads(), func(k object.Kind) bool {
		return may.Decide(object.Right{May: object.MayWrite, Kind: k, Namespace: namespace}).By != nil
	})
}

// createsNamespace reports whether an identity could create a namespace by applying a stack of the same name.
func createsNamespace(may *rights.View, name string) bool {
	ns := &object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: name, Stack: name}}
	missing := may.Write([]string{name}, []object.PlannedChange{{Ref: ns.Ref(), After: object.Any{Object: ns}}})
	return !slices.ContainsFunc(missing, func(m *rights.Missing) bool { return m.Ref == ns.Ref() })
}

// importRequest describes an import of the client.
func (s *Server) importRequest(ctx context.Context, namespace string) imports.Request {
	may := s.reader(ctx).May
	return imports.Request{Namespace: namespace, MayWrite: func(other string) bool { return writesWorkloads(may, other) }}
}

// postImages imports an archive, which may leave out the layers that postMissing has not asked for.
func (s *Server) postImages(w http.ResponseWriter, r *http.Request) error {
	ctx, stop := s.untilClosing(r.Context())
	defer stop()
	namespace := r.URL.Query().Get("namespace")
	if err := s.mayImport(ctx, namespace); err != nil {
		return err
	}
	if namespace == "" && !s.recordsImages() {
		return s.passArchive(w, r)
	}
	var reserved int64 // for the file that is being received
	archive, err := imagearchive.Read(r.Body, imagearchive.Options{Dir: s.Spool, Known: imports.Known(s.Cluster.Snapshot(), namespace), Admit: func(size object.Bytes) error {
		all := s.spooling.Add(int64(size) - reserved)
		reserved = int64(size)
		s.makeRoom(ctx, namespace, object.Bytes(all))
		return s.checkSpool(namespace, object.Bytes(all))
	}})
	if s.spooling.Add(-reserved); err != nil {
		return err
	}
	defer archive.Close()
	request := s.importRequest(ctx, namespace)
	request.Replace = r.URL.Query().Get("replace") == "true"
	items, err := s.imports(identityOf(ctx).Author()).Import(ctx, request, archive)
	if err == nil {
		serve.WriteJSON(w, object.ImagesPage{Items: items})
	}
	return err
}

// makeRoom deletes the images of old releases from the node on this machine, while an upload would not fit.
func (s *Server) makeRoom(ctx context.Context, namespace string, size object.Bytes) {
	// Besides the spooled copy, that node stores a layer packed, and unpacked at about twice the size.
	const copies = 4
	for range s.Cluster.Snapshot().Count(object.KindImageRecord) {
		if s.checkSpool(namespace, copies*size) == nil {
			return
		}
		if found, err := s.imports("images").Evict(ctx, s.Name); !found || err != nil {
			return
		}
	}
}

// checkSpool returns an error if further bytes would fill the disk of this master.
func (s *Server) checkSpool(namespace string, size object.Bytes) error {
	if disk, err := diskusage.At(cmp.Or(s.Spool, os.TempDir())); err == nil && disk.Free < size+spoolReserve {
		hint := "Free space in the master's data directory, or extend its disk. If the machine is also a node, list the images with " +
			"berth get image_records, and delete those that you no longer need: " + imports.Command("remove", namespace) + " NAME"
		return &object.Error{Code: object.CodeTooLarge, Hint: hint,
			Message: fmt.Sprintf("the disk of master %s is too full for the upload: it has %s free, and needs %s", s.Name, disk.Free.Human(), (size + spoolReserve).Human())}
	}
	return nil
}

func (s *Server) postMissing(ctx context.Context, q object.ImageBlobs) (*answer[object.ImageBlobs], error) {
	if err := s.mayImport(ctx, q.Namespace); err != nil {
		return nil, err
	}
	missing, err := imports.Missing(s.Cluster.Snapshot(), s.importRequest(ctx, q.Namespace), q.Blobs)
	return &answer[object.ImageBlobs]{Body: object.ImageBlobs{Namespace: q.Namespace, Blobs: missing}}, err
}

func (s *Server) postRemoveImages(ctx context.Context, req object.ImageRemoval) (*answer[object.ImageRemoval], error) {
	err := s.mayImport(ctx, req.Namespace)
	if err == nil {
		req.Images, err = s.imports(identityOf(ctx).Author()).Remove(ctx, req)
	}
	return &answer[object.ImageRemoval]{Body: req}, err
}

func (s *Server) postImageConfig(ctx context.Context, given object.ImageRecordSpec) (*answer[object.ImageRecordSpec], error) {
	spec := object.ImageRecordSpec{Namespace: cmp.Or(given.Namespace, object.DefaultNamespace), Digest: given.Digest, Config: given.Config}
	if err := cmp.Or(s.mayImport(ctx, spec.Namespace), imports.CheckRecord(spec)); err != nil {
		return nil, err
	}
	_, err := s.committer(ctx).Propose(ctx, identityOf(ctx).Author(), "", func(v *state.Snapshot, c *object.Changeset) error {
		if !imports.NamespaceExists(v, spec.Namespace) {
			return object.Errorf(object.CodeInvalid, object.Ref{Kind: object.KindNamespace, Name: spec.Namespace}, "does not exist")
		}
		c.AddImageRecords([]object.ImageRecordSpec{spec}, v.Get)
		return imports.CheckCount(v, spec.Namespace, len(c.Changes))
	})
	return &answer[object.ImageRecordSpec]{Body: spec}, err
}

type imageSourceInput struct {
	Namespace string `query:"namespace"`
	Image     string `query:"image"`
}

func (s *Server) getImageSource(ctx context.Context, in *imageSourceInput) (*answer[object.ImageCopy], error) {
	v := s.Cluster.Snapshot()
	if c, ok := imports.PulledSource(v, identityOf(ctx).Name, in.Namespace, in.Image); ok {
		return &answer[object.ImageCopy]{Body: c}, nil
	}
	r := v.ImageRecord(in.Namespace, in.Image)
	if !strings.Contains(in.Image, "@") { // the tags on a node are those of the whole cluster
		r = plan.NewImportedImages(v.ImportedImages()).Find("", in.Image)
	}
	if r == nil || r.Spec.Import == nil {
		return nil, object.Errorf(object.CodeNotFound, object.Ref{}, "the image was not imported")
	}
	return &answer[object.ImageCopy]{Body: object.ImageCopy{Image: r.Spec, Peers: imports.Peers(v, r.Spec)}}, nil
}

func (s *Server) getBlob(w http.ResponseWriter, r *http.Request) error {
	digest := r.PathValue("digest")
	if !object.IsDigest(digest) {
		return object.Errorf(object.CodeInvalid, object.Ref{}, "%q is not a digest", brief.Quote(digest))
	}
	return s.proxyToNode(w, r, s.Cluster.Snapshot(), r.PathValue("name"), "/v1/blobs/"+digest, r.URL.Query(), nil)
}
