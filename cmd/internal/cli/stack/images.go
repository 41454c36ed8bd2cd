package stack

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/config"
	"github.com/berthdev/berth/cmd/internal/stacks/promotion"
	"github.com/berthdev/berth/hcl"
)

// PromotionFlags name a file with what another environment has run.
type PromotionFlags struct {
	Images  string `xor:"promoted" type:"path" placeholder:"FILE" group:"images" help:"Pin images to the digests in this file, which berth image digests writes, instead of resolving their tags."`
	Release string `xor:"promoted" type:"path" placeholder:"FILE" group:"environments" help:"Use the stacks of --all as the commit in this release file has them, with its image digests. Files of --var-file still come from the current checkout."`
}

// promoted returns the content of the file, if there is one. For a release, it points all to a temporary checkout,
// which remove deletes.
func (f PromotionFlags) promoted(s *cli.Session, all *config.AllFlag) (r promotion.Release, remove func(), err error) {
	switch {
	case f.Images != "":
		r.Images, err = promotion.ReadFile(f.Images)
		return r, func() {}, err
	case f.Release == "":
		return r, func() {}, nil
	case all.All == "":
		return r, nil, &object.Error{Code: object.CodeInvalid, Message: "--release needs --all", Hint: "Add --all with the directory of the stacks."}
	}
	if r, err = promotion.ReadRelease(f.Release); err != nil {
		return r, nil, err
	}
	dir, remove, err := checkOut(s, r, all.Root(s))
	*all = config.AllIn(dir)
	return r, remove, err
}

// checkOut returns a temporary copy of a directory as a release has it. Messages name its files by their paths in the repository.
// Its image blocks get their references from the release.
func checkOut(s *cli.Session, r promotion.Release, dir string) (copied string, remove func(), err error) {
	copied, tree, remove, err := r.CheckOut(s.Ctx, dir)
	if err == nil {
		s.Copy = cli.NewCopy(tree, copied, dir)
		s.ImageRef = func(block hcl.Image) (string, error) { return r.RefOf(releasedBuild(copied, block)) }
	}
	return copied, remove, err
}
