package clusters

import v1 "github.com/google/go-containerregistry/pkg/v1"

// officialImage has the facts of an official image that its stand-in reproduces. They come from the image's Dockerfile.
// All these images start as root, and have dash as /bin/sh and the GNU tools of a slim Debian or Ubuntu system.
type officialImage struct {
	suite    string   // the Debian release that has the packages
	packages []string // beyond those of the slim system
	account  string   // the line that the image adds to /etc/passwd; its group has the same name
	locale   string   // the value of LANG

	directories []string // each has a path, the ID of its user and group, and a mode
	files       []string // paths in the image; testdata/official has a file with each base name
	config      v1.Config
}

const (
	systemPath         = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	officialEntrypoint = "/usr/local/bin/docker-entrypoint.sh"
)

var (
	officialPostgres15 = officialPostgres("bookworm", "15", "/var/lib/postgresql/data", "/var/lib/postgresql/data")
	officialPostgres17 = officialPostgres("trixie", "17", "/var/lib/postgresql/data", "/var/lib/postgresql/data")
	// Debian lacks version 18, so this stand-in has its directories, but the programs of version 17.
	officialPostgres18 = officialPostgres("trixie", "17", "/var/lib/postgresql", "/var/lib/postgresql/18/docker")

	officialRedis7 = officialRedis("bookworm")
	officialRedis8 = officialRedis("trixie")

	officialMariaDB = officialImage{
		suite:       "trixie",
		packages:    []string{"mariadb-server"},
		account:     "mysql:x:999:999::/var/lib/mysql:/bin/sh",
		locale:      "C.UTF-8",
		directories: []string{"/var/lib/mysql 999 755", "/run/mysqld 999 1777"},
		files:       []string{officialEntrypoint},
		config: v1.Config{
			Entrypoint:   []string{"docker-entrypoint.sh"},
			Cmd:          []string{"mariadbd"},
			Volumes:      setOf("/var/lib/mysql"),
			ExposedPorts: setOf("3306/tcp"),
		},
	}

	officialWordPress = officialImage{
		suite:       "trixie",
		packages:    []string{"wordpress", "wordpress-theme-twentytwentyfive", "libapache2-mod-php", "apache2"},
		directories: []string{"/var/www/html 33 1777", "/var/www/html/wp-content 33 1777"},
		files:       []string{officialEntrypoint, "/usr/local/bin/apache2-foreground", "/image/apache.conf", "/image/wp-config.php"},
		config: v1.Config{
			Entrypoint:   []string{"docker-entrypoint.sh"},
			Cmd:          []string{"apache2-foreground"},
			WorkingDir:   "/var/www/html",
			Volumes:      setOf("/var/www/html"),
			ExposedPorts: setOf("80/tcp"),
			StopSignal:   "SIGWINCH",
		},
	}

	officialDebian = officialImage{suite: "trixie", config: v1.Config{Cmd: []string{"bash"}}}

	officialPython = officialImage{
		suite:    "trixie",
		packages: []string{"python3", "python-is-python3", "ca-certificates"},
		config:   v1.Config{Cmd: []string{"python3"}},
	}

	officialRuby = officialImage{
		suite:       "trixie",
		packages:    []string{"ruby"},
		locale:      "C.UTF-8",
		directories: []string{"/usr/local/bundle 0 1777"},
		config: v1.Config{
			Cmd: []string{"irb"},
			Env: []string{"PATH=/usr/local/bundle/bin:" + systemPath, "GEM_HOME=/usr/local/bundle", "BUNDLE_APP_CONFIG=/usr/local/bundle"},
		},
	}

	officialNode = officialImage{
		suite:       "trixie",
		packages:    []string{"nodejs"},
		account:     "node:x:1000:1000::/home/node:/bin/bash",
		directories: []string{"/home/node 1000 755"},
		files:       []string{officialEntrypoint},
		config:      v1.Config{Entrypoint: []string{"docker-entrypoint.sh"}, Cmd: []string{"node"}},
	}
)

// officialPostgres has the server's programs at the end of PATH, so clients such as psql start through Debian's wrapper.
func officialPostgres(suite, version, volume, data string) officialImage {
	return officialImage{
		suite:       suite,
		packages:    []string{"postgresql-" + version},
		account:     "postgres:x:999:999::/var/lib/postgresql:/bin/bash",
		locale:      "en_US.utf8",
		directories: []string{"/var/lib/postgresql 999 1777", volume + " 999 1777", "/run/postgresql 999 3777"},
		files:       []string{officialEntrypoint},
		config: v1.Config{
			Entrypoint:   []string{"docker-entrypoint.sh"},
			Cmd:          []string{"postgres"},
			Env:          []string{"PATH=" + systemPath + ":/usr/lib/postgresql/" + version + "/bin", "PGDATA=" + data},
			Volumes:      setOf(volume),
			ExposedPorts: setOf("5432/tcp"),
			StopSignal:   "SIGINT",
		},
	}
}

func officialRedis(suite string) officialImage {
	return officialImage{
		suite:       suite,
		packages:    []string{"redis-server"},
		account:     "redis:x:999:999::/home/redis:/bin/sh",
		directories: []string{"/data 999 755"},
		files:       []string{officialEntrypoint},
		config: v1.Config{
			Entrypoint:   []string{"docker-entrypoint.sh"},
			Cmd:          []string{"redis-server"},
			WorkingDir:   "/data",
			Volumes:      setOf("/data"),
			ExposedPorts: setOf("6379/tcp"),
		},
	}
}

func setOf(member string) map[string]struct{} { return map[string]struct{}{member: {}} }
