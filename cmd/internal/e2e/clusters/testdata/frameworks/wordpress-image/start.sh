#!/bin/sh
# This stands in for the entrypoint of the official image, which also fills its VOLUME and generates its keys there.
set -eu
cd /var/www/html
if [ ! -e wp-config.php ]; then
	find /usr/share/wordpress -type l ! -exec test -e {} \; -exec rm {} +
	cp -rL /usr/share/wordpress/. .
	rm -f .htaccess index.html
	sed "s/RANDOM_KEY/$(od -An -N16 -tx8 /dev/urandom)/" /image/wp-config.php >wp-config.php
	chown -R www-data: .
fi
export PHP_INI_SCAN_DIR=/tmp/php
mkdir -p $PHP_INI_SCAN_DIR
printf 'extension=%s\n' mysqlnd mysqli ctype fileinfo iconv >$PHP_INI_SCAN_DIR/extensions.ini
printf '%s\n' zend_extension=opcache display_errors=Off >>$PHP_INI_SCAN_DIR/extensions.ini
exec apache2 -f /image/apache.conf -D FOREGROUND
