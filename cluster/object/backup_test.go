package object

import "testing"

func TestBackupExcept(t *testing.T) {
	b := &Backup{Meta: Meta{Namespace: "shop"}, Spec: BackupSpec{Volumes: []string{"*/*"}, Except: []string{"shop-pr-*/*", "blog/cache-*", "tmp"}}}
	for _, c := range []struct {
		namespace, name string
		saved, restores bool
	}{
		{"shop", "data", true, true},
		{"shop", "tmp", false, true},
		{"blog", "tmp", true, true},
		{"blog", "cache-0", false, true},
		{"shop-pr-1", "data", false, false},
	} {
		volume := &PersistentVolume{Meta: Meta{Namespace: c.namespace, Name: c.name}}
		if saved, restores := b.Covers(volume), b.Serves(c.namespace); saved != c.saved || restores != c.restores {
			t.Errorf("%+v: got %t and %t", c, saved, restores)
		}
	}
}
