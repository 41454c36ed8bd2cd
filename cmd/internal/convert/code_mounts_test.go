package convert

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

func TestMountsOfSourceCode(t *testing.T) {
	const dropped, stale = "is left out, so that each release", "Releases do not update"
	mountPath := regexp.MustCompile(`\bpath += "(/app[^"]*)"`)
	for name, c := range map[string]struct{ volumes, copies, extra, ignored, others, kept, note string }{
		"context":        {volumes: "./api:/app, /app/node_modules, ./data:/app/data", extra: "data/a.db", kept: "/app/data", note: dropped},
		"directory":      {volumes: "./api/src:/app/lib:ro", copies: `COPY --chown=1 ["src", "lib/"]`, note: dropped},
		"file":           {volumes: "./api/src/a.py:/app/a.py", copies: "COPY src/a.py \\\n .", note: dropped},
		"uploads":        {volumes: "./api/uploads:/app/uploads", extra: "uploads/a.html", kept: "/app/uploads", note: "hides the files"},
		"empty":          {volumes: "./api/state:/app/state", kept: "/app/state"},
		"code with data": {volumes: "./api:/app", extra: "db.sqlite3", kept: "/app", note: stale},
		"not copied":     {volumes: "./api:/app", copies: "COPY --from=other . .", kept: "/app", note: stale},
		"ignored":        {volumes: "./api/src:/app/src", ignored: "src", kept: "/app/src", note: stale},
		"shared":         {volumes: "./api:/app", others: "  web: {image: nginx, volumes: [./api:/www]}", kept: "/app", note: stale},
		"same image":     {others: "  worker: {image: me/api, volumes: [./api:/app]}", note: dropped},
	} {
		t.Run(name, func(t *testing.T) {
			r := convert(t, project(t, file("api/src/a.py", "pass"), file("api/"+cmp.Or(c.extra, "README"), "text"), file("api/.dockerignore", c.ignored),
				file("api/Dockerfile", "FROM scratch AS base\nWORKDIR /app\nFROM base AS prod\n"+cmp.Or(c.copies, "COPY . .")+"\nFROM scratch\n"),
				file("compose.yaml", "services:\n  api: {image: me/api, build: {context: api, target: prod}, volumes: ["+c.volumes+"]}\n"+c.others)))
			var kept []string
			for _, match := range mountPath.FindAllStringSubmatch(string(r.Files[0].Data), -1) {
				kept = append(kept, match[1])
			}
			if strings.Join(kept, " ") != c.kept {
				t.Errorf("the result mounts %q, want %q", kept, c.kept)
			}
			wantAll(t, fmt.Sprint(r.Notes), c.note)
		})
	}
}
