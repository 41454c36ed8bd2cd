package builder

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const (
	// cacheVariable names a directory that a CI system keeps between jobs, whose builders start empty.
	cacheVariable = "BERTH_BUILD_CACHE"
	// cachingBuilder is an instance of buildx. Docker's default one cannot export its cache.
	cachingBuilder = "berth-cache"
)

// directoryCache is the part of that directory for one image and platform. It is empty if there is none.
type directoryCache string

// openCache returns no cache for Podman and Buildah, which can export one only to a registry.
func (b *Builder) openCache(ctx context.Context, repository, platform string) (directoryCache, error) {
	dir := os.Getenv(cacheVariable)
	if dir == "" || !b.buildx {
		return "", nil
	}
	if strings.ContainsAny(dir, ",\"\n") { // They would add options to the flags.
		return "", fmt.Errorf("%s must not contain a comma, a quote or a line break", cacheVariable)
	}
	if b.run(ctx, nil, "buildx", "inspect", cachingBuilder) != nil {
		if err := b.run(ctx, nil, "buildx", "create", "--name", cachingBuilder, "--driver", "docker-container"); err != nil {
			return "", fmt.Errorf("cannot create the builder that %s needs: %w", cacheVariable, err)
		}
	}
	return directoryCache(filepath.Join(dir, fmt.Sprintf("%.8x", sha256.Sum256([]byte(repository+"\n"+platform))))), nil
}

func (c directoryCache) flags() []string {
	if c == "" {
		return nil
	}
	flags := []string{"--builder", cachingBuilder, "--cache-to", "type=local,mode=max,dest=" + c.next()}
	if _, err := os.Stat(string(c)); err == nil {
		flags = append(flags, "--cache-from", "type=local,src="+string(c))
	}
	return flags
}

// next receives the export, because BuildKit deletes no old layers from a directory.
func (c directoryCache) next() string { return string(c) + ".new" }

// keep replaces the cache with that of a successful build.
func (c directoryCache) keep() error {
	if c == "" {
		return nil
	}
	if err := os.RemoveAll(string(c)); err != nil {
		return err
	}
	return os.Rename(c.next(), string(c))
}
