package scaffold

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadDockerfile(t *testing.T) {
	for name, c := range map[string]struct {
		text   string
		port   int
		volume bool
		err    string
	}{
		"Windows":        {text: "\ufefffrom a\r\n\texpose \\ \r\n# why\r\n\r\n 80/TCP\r\nvolume /d", port: 80, volume: true},
		"Latin-1":        {text: "# caf\xe9\nFROM a\nEXPOSE 80", port: 80},
		"backtick":       {text: "# syntax=x\n# escape=`\nFROM a\nWORKDIR C:\\\nEXPOSE `\n 80", port: 80},
		"other stage":    {text: "FROM a AS dev\nEXPOSE 81\nVOLUME /d\nFROM a\nEXPOSE 80", port: 80},
		"inherited":      {text: "ARG B=base\nFROM --platform=x a as Base\nEXPOSE 80\nVOLUME /d\nFROM base AS dev\nEXPOSE 81\nFROM $B", port: 80, volume: true},
		"variables":      {text: "ARG P=80\nFROM a\nARG P\nENV PORT=\"$P\" A=\"b PORT=1\"\nEXPOSE ${PORT}", port: 80},
		"old ENV":        {text: "FROM a\nENV PORT 80\nARG PORT=81\nEXPOSE $PORT", port: 80},
		"default":        {text: "FROM a\nEXPOSE ${PORT:-80}", port: 80},
		"here-document":  {text: "FROM a\nEXPOSE 80\nRUN python <<-'END'\nfrom os import path\n\tEND\nRUN echo 'a <<b'\nVOLUME /d", port: 80, volume: true},
		"HTTPS and UDP":  {text: "FROM a\nEXPOSE 443 53/udp 80 80/tcp", port: 80},
		"several":        {text: "FROM a\nEXPOSE 80\nEXPOSE 9090", err: "80 and 9090"},
		"only a trigger": {text: "FROM a\nONBUILD EXPOSE 80", err: "no EXPOSE"},
		"unset":          {text: "ARG PORT=80\nFROM a\nEXPOSE $PORT", err: `"$PORT"`},
		"range":          {text: "FROM a\nEXPOSE 80-90", err: `"80-90"`},
		"empty":          {err: "no FROM"},
		"too large":      {text: strings.Repeat("#", maxDockerfile+1), err: "128 KiB"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "Dockerfile")
			os.WriteFile(path, []byte(c.text), 0o600)
			port := 0
			stage, err := ReadDockerfile(path)
			if err == nil {
				port, err = stage.Port()
			}
			if c.err != "" {
				if err == nil || !strings.Contains(err.Error(), c.err) {
					t.Errorf("got the error %v, want %s", err, c.err)
				}
			} else if err != nil || port != c.port || stage.HasVolume != c.volume {
				t.Errorf("got port %d, %+v, %v", port, stage, err)
			}
		})
	}
}
