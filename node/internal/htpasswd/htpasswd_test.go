package htpasswd

import "testing"

func TestHashesOfHtpasswd(t *testing.T) {
	const password = "pä:ss"
	// htpasswd 2.4 has printed these for the flags.
	for flags, hash := range map[string]string{
		"-m":         "$apr1$VwKS2h8U$Cj3Bv1IUoL.muO6.uSP1w/",
		"-B":         "$2y$05$u6mPTGr9exxnyC5hlw156OH8n4ERNmWEzXfgAiH4ovtvC6aXJ0nQO",
		"-s":         "{SHA}bGkQtTTkOUsshX+8+f+zizTHrUw=",
		"-2":         "$5$mGvNt7W9laxJqC6z$mR7mUNUdpn/58auY.vanS8/nqTT.NFb87tnBFR9M0Y5",
		"-5":         "$6$w9TsKx1azEiBVBL.$nR5.HiWyKZnWSqp2t8ZraTucZP17rvDq3udBR9Jft.jRgMY61IwbWG0Wly6qoOMEvWVSy9ryqL0Lm4aPLmocW0",
		"-5 -r 1000": "$6$rounds=1000$Ej2QyYUW/KvcFJtl$A8eUXPuLB5AaV8NxvQtR3BTzY.GQFCQoESdwVv1ncobaiBRYLqovFvKMaF243g0ZwsceGf.lCItwApVKVtAe/1",
	} {
		for _, saved := range []string{hash, hash + "\r\n", "ops:" + hash + "\n\n", "\uFEFF" + hash} {
			entry := Parse("ops", saved)
			for attempt, want := range map[string]bool{password: true, hash: false, saved: false, "": false} {
				if entry.Matches(attempt) != want {
					t.Errorf("%s, saved as %q: the result for %q is not %t", flags, saved, attempt, want)
				}
			}
		}
	}
}

func TestPlainPasswords(t *testing.T) {
	for _, password := range []string{"open sesame", " blanks ", "ops:x", "$5$ and $6$", "{SHA}"} {
		if entry := Parse("ops", password+"\n"); !entry.Matches(password) || entry.Matches(password+"x") {
			t.Errorf("%q is not a plain password", password)
		}
	}
}

func TestUnusableHashIsNoPassword(t *testing.T) {
	const sum = "abcdefghijklmnopqrstuvwxyz"
	for _, hash := range []string{"$y$j9T$salt$" + sum, "$argon2id$v=19$m=8$salt$" + sum, "{SSHA}" + sum, "$6$rounds=x$" + sum, "$apr1$$" + sum} {
		if Parse("ops", hash).Matches(hash) {
			t.Errorf("%q logs in", hash)
		}
	}
}
