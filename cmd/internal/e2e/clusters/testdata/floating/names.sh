#!/bin/sh
# Usage: names.sh ADDRESS
#
# Starts BIND at an address with the zone shop.test, and makes Unbound this machine's resolver. BIND does not recurse,
# and Unbound refuses all other names, so neither contacts another server. The programs are below /tools.
set -eu
mkdir -p /tools/names /tools/dev
cp -a /dev/null /dev/urandom /tools/dev
cd /tools/names
chroot /tools tsig-keygen entrance >key

cat >zone <<-END
	\$TTL 5
	@  SOA ns hostmaster 1 3600 600 86400 1
	@  NS  ns
	ns A   $1
END
cat >named.conf <<-END
	include "/names/key";
	options {
	  directory "/names";
	  pid-file none;
	  listen-on { $1; };
	  listen-on-v6 { none; };
	  recursion no;
	  notify no;
	  dnssec-validation no;
	};
	controls {};
	zone "shop.test" {
	  type primary;
	  file "zone";
	  update-policy { grant entrance name entrance.shop.test. A; };
	};
END
cat >unbound.conf <<-END
	server:
	  interface: 127.0.0.1
	  username: ""
	  chroot: ""
	  pidfile: ""
	  directory: /names
	  module-config: iterator
	  local-zone: . refuse
	  local-zone: shop.test. transparent
	forward-zone:
	  name: .
	  forward-addr: $1
END

start() { systemd-run --property RootDirectory=/tools --property MountAPIVFS=yes "$@"; }
start --unit zone-server /usr/sbin/named -g -n 1 -c /names/named.conf
start /usr/sbin/unbound -d -d -c /names/unbound.conf
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
