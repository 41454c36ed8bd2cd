package builder

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/distribution/reference"
)

// Request describes a build.
type Request struct {
	// Ref is the name of the image in its archive, as NAME:TAG.
	Ref string
	// Context is a directory from which the ignored files have already been left out.
	Context string
	// Dockerfile is a path, which may be outside of Context.
	Dockerfile string
	Target     string
	Args       map[string]string
	// Secrets reach the builder through its environment.
	Secrets map[string]string
	// Platforms have the form linux/amd64. Without any, the builder chooses.
	Platforms []string
	// Rebuild ignores the builder's cache and pulls the base images again.
	Rebuild bool
	// Compress gives the image gzip layers, as registries expect.
	Compress bool
	// Progress receives the builder's output. It is optional.
	Progress io.Writer
}

// Image is a built image in the builder's store.
type Image struct {
	builder  *Builder
	ref      string
	compress bool
	variants []variant
}

// variant is the image for one platform.
type variant struct {
	platform string
	// tag is unique, so that concurrent builds cannot replace each other's results.
	tag string
	// cacheTag names the latest build. Except with BuildKit, an image's build cache is deleted with the image.
	cacheTag string
}

// kernelArchitectures replaces the names that builders accept with those that images have.
var kernelArchitectures = strings.NewReplacer("x86_64", "amd64", "aarch64", "arm64")

// accepts reports whether an architecture is the requested one.
func (v variant) accepts(architecture string) bool {
	parts := strings.Split(kernelArchitectures.Replace(v.platform), "/")
	return v.platform == "" || slices.Contains(parts, architecture)
}

const (
	localRepository = "localhost/berth-build"
	ignoreSuffix    = ".dockerignore"
	cleanupTimeout  = time.Minute
	buildKitHint    = "Install Docker's buildx plugin, or set " + choiceVariable + " to podman or buildah."
)

// Build builds an image. The caller must close it.
func (b *Builder) Build(ctx context.Context, r Request) (*Image, error) {
	name, err := reference.ParseDockerRef(r.Ref)
	if err != nil {
		return nil, fmt.Errorf("%q is not the name of an image: %w", r.Ref, err)
	}
	if err := b.checkSecrets(r.Secrets); err != nil {
		return nil, err
	}
	parent := b.TempDir()
	if b.remoteClient != "" { // It would add a file outside the context to it, where COPY finds it.
		parent = r.Context
	}
	dir, err := os.MkdirTemp(parent, "berth-dockerfile-*")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if r.Dockerfile, err = copyDockerfile(r.Dockerfile, dir); err != nil {
		return nil, err
	}
	platforms := slices.Compact(slices.Sorted(slices.Values(r.Platforms)))
	if len(platforms) == 0 {
		platforms = []string{""}
	}
	image := &Image{builder: b, ref: name.String(), compress: r.Compress}
	for _, platform := range platforms {
		v := variant{platform: platform, tag: temporaryTag(), cacheTag: cacheTag(name.Name(), platform)}
		image.variants = append(image.variants, v) // An interrupted build may have set its tag.
		cache, err := b.openCache(ctx, name.Name(), platform)
		if err == nil {
			err = b.build(ctx, r, v, cache.flags()...)
		}
		if err == nil {
			err = cache.keep()
		}
		if err == nil && b.reusedOtherPlatform(ctx, v) {
			err = b.build(ctx, r, v, "--no-cache")
		}
		if err != nil {
			image.Close()
			return nil, err
		}
	}
	return image, nil
}

func (b *Builder) checkSecrets(secrets map[string]string) error {
	if len(secrets) == 0 {
		return nil
	}
	if b.isLegacy() {
		return &object.Error{
			Code:    object.CodeInvalid,
			Message: "build secrets need BuildKit, and this Docker has only its legacy builder",
			Hint:    buildKitHint,
		}
	}
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		if strings.ContainsAny(name, ",=\"\n") { // They would add options to the flag --secret.
			return fmt.Errorf("the name of the build secret %q must not contain a comma, an equals sign, a quote or a line break", name)
		}
		if strings.ContainsRune(secrets[name], 0) {
			return fmt.Errorf("the build secret %q contains a NUL byte; encode it with base64", name)
		}
	}
	return b.checkRemoteSecrets()
}

// copyDockerfile copies a Dockerfile into a directory, and returns its new path. The ignore file beside the copy keeps
// the builder from filtering the context again, by other rules. It excludes only that directory.
func copyDockerfile(path, dir string) (string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	path = filepath.Join(dir, "Dockerfile")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return "", err
	}
	return path, os.WriteFile(path+ignoreSuffix, []byte(filepath.Base(dir)+"\n"), 0o600)
}

func temporaryTag() string { return localRepository + ":tmp-" + rand.Text() }

// cacheTag includes the working directory, because the images of different projects often have the same name.
func cacheTag(repository, platform string) string {
	dir, _ := os.Getwd() // Without it, projects only share a tag.
	return fmt.Sprintf("%s:cache-%.8x", localRepository, sha256.Sum256([]byte(dir+"\n"+repository+"\n"+platform)))
}

func (b *Builder) build(ctx context.Context, r Request, v variant, flags ...string) error {
	args, env := b.dialect(r)
	args = append(args, flags...)
	args = append(args, "--file", r.Dockerfile, "--tag", v.tag)
	if v.platform != "" {
		args = append(args, "--platform", v.platform)
	}
	if r.Target != "" {
		args = append(args, "--target", r.Target)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Args)) {
		args = append(args, "--build-arg", name+"="+r.Args[name])
	}
	for i, name := range slices.Sorted(maps.Keys(r.Secrets)) {
		variable := fmt.Sprintf("BERTH_BUILD_SECRET_%d", i)
		args = append(args, "--secret", "id="+name+",env="+variable)
		env = append(env, variable+"="+r.Secrets[name])
	}
	cmd := b.command(ctx, append(args, r.Context)...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr = r.Progress, r.Progress
	err := cmd.Run()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil && v.platform != "":
		return b.explain(fmt.Errorf("%s build failed for %s: %w", b.program, v.platform, err))
	case err != nil:
		return b.explain(fmt.Errorf("%s build failed: %w", b.program, err))
	}
	return nil
}

// isLegacy reports whether builds use Docker without BuildKit.
func (b *Builder) isLegacy() bool { return b.program == docker && !b.buildKit }

// explain adds a hint to a failure of Docker's legacy builder, whose own messages rarely name the missing plugin.
func (b *Builder) explain(err error) error {
	if !b.isLegacy() {
		return err
	}
	e := object.Errorf(object.CodeInvalid, object.Ref{}, "%w", err)
	e.Hint = "This Docker has only its legacy builder, which lacks RUN --mount and $BUILDPLATFORM, and may fail for other architectures. " + buildKitHint
	return e
}

// reusedOtherPlatform reports whether a build has the wrong architecture. For a stage that begins with FROM scratch,
// the cache of Buildah 1.28 and Podman 4.3 ignores the platform.
func (b *Builder) reusedOtherPlatform(ctx context.Context, v variant) bool {
	if v.platform == "" || b.program == docker {
		return false
	}
	field := "{{.Architecture}}"
	if b.program == buildah {
		field = "{{.OCIv1.Architecture}}"
	}
	var got strings.Builder
	err := b.run(ctx, &got, "inspect", "--type", "image", "--format", field, v.tag)
	return err == nil && !v.accepts(strings.TrimSpace(got.String()))
}

// dialect returns the arguments and environment variables of a build that differ between the programs.
func (b *Builder) dialect(r Request) (args, env []string) {
	args = []string{"build"}
	pull := "--pull"
	switch {
	case b.program != docker:
		// Their default format, OCI, ignores the instruction SHELL.
		args = append(args, "--layers", "--force-rm", "--format", "docker", "--ignorefile", r.Dockerfile+ignoreSuffix)
		pull = "--pull-always"
	case b.buildx:
		args = append(args, "--load") // BUILDX_BUILDER may name a builder with its own store.
		env = []string{"DOCKER_BUILDKIT=1", "BUILDX_NO_DEFAULT_ATTESTATIONS=1"}
	case b.buildKit:
		env = []string{"DOCKER_BUILDKIT=1"}
	default:
		args = append(args, "--force-rm")
		env = []string{"DOCKER_BUILDKIT=0"}
	}
	if r.Rebuild {
		args = append(args, "--no-cache", pull)
	}
	return args, env
}

// Close leaves the image in the builder's store as the cache of the next build, and removes its predecessor.
func (i *Image) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	for _, v := range i.variants {
		// The predecessor is removed by a tag and not by its ID, so that it stays if it has another tag.
		var obsolete []string
		if previous := temporaryTag(); i.builder.run(ctx, nil, "tag", v.cacheTag, previous) == nil {
			obsolete = append(obsolete, previous)
		}
		if i.builder.run(ctx, nil, "tag", v.tag, v.cacheTag) == nil {
			obsolete = append(obsolete, v.tag)
		}
		if len(obsolete) > 0 {
			_ = i.builder.run(ctx, nil, append([]string{"rmi"}, obsolete...)...) // A leftover only takes space.
		}
	}
	i.variants = nil
}
