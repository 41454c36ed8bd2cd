# Runs access.py, or says what the image lacks.
if ! command -v pgbackrest >/dev/null || ! command -v python3 >/dev/null; then
	echo "The archive needs an image with pgBackRest and Python." >&2
	exit 1
fi
exec python3 -Bu /module/access.py
