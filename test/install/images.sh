#!/usr/bin/env bash
# Builds images with the names of those in deploy/compose.yaml, for machines that reach no registry. The
# programs in them are the real ones, from Debian's packages (redis-server, prometheus, busybox, curl)
# and conda-forge (minio-server, ollama). Nobody packages Grafana's server: its image only checks the
# files that Grafana would get, and responds on its port.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
mkdir -p "$root"/{bin,lib,etc,tmp,root,data}

# add copies a program and the libraries that it needs.
add() {
  local path
  path=$(readlink -f "$(command -v "$1")")
  cp "$path" "$root/bin/$1"
  # Libraries go to /lib, and the loader, which has a fixed place, there.
  ldd "$path" 2> /dev/null | grep -oE '/[^ ]+' | while read -r library; do
    case $library in
    */ld-*) mkdir -p "$root$(dirname "$library")" && cp -L "$library" "$root$library" ;;
    *) cp -L "$library" "$root/lib/" ;;
    esac
  done || true # a program without libraries
}
for program in busybox bash redis-server redis-cli prometheus promtool curl minio ollama; do add "$program"; done
for name in sh cat chmod chown cp grep mv od sleep test tr wget; do ln -s busybox "$root/bin/$name"; done
# ollama loads the libraries beside it for its processor.
libraries=$(dirname "$(dirname "$(readlink -f "$(command -v ollama)")")")/lib/ollama
if [[ -d $libraries ]]; then
  mkdir -p "$root/lib/ollama"
  cp -RL "$libraries/." "$root/lib/ollama/"
fi
printf 'root:x:0:0:root:/root:/bin/sh\n' > "$root/etc/passwd"

cat > "$root/bin/grafana" << 'EOT'
#!/bin/sh
# Stands in for Grafana: it needs the same files.
set -e
test -s "$GF_SECURITY_ADMIN_PASSWORD__FILE"
test -s /etc/grafana/provisioning/datasources/tunemesh.yml
test -s /etc/grafana/provisioning/dashboards/tunemesh.yml
test -s /var/lib/grafana/dashboards/tunemesh/fleet.json
mkdir -p /tmp/www/api
echo '{"database":"none: this is not Grafana"}' > /tmp/www/api/health
exec httpd -f -p 3000 -h /tmp/www
EOT
chmod +x "$root/bin/grafana"
ln -s busybox "$root/bin/httpd"
ln -s busybox "$root/bin/mkdir"

# image NAME ENTRYPOINT ... builds an image that starts like the real one.
image() {
  local name=$1 file=$work/Containerfile
  printf 'FROM localhost/tunemesh-stand-ins\nENTRYPOINT %s\n%s\n' "$2" "${3:-}" > "$file"
  podman build -q -t "$name" -f "$file" "$work/empty"
}
mkdir "$work/empty"
printf 'FROM scratch\nCOPY . /\nENV PATH=/bin LD_LIBRARY_PATH=/lib\n' > "$work/Containerfile"
podman build -q -t localhost/tunemesh-stand-ins -f "$work/Containerfile" "$root"
names=$(sed -nE 's/^ +image: (.*)/\1/p' "$(dirname "$0")/../../deploy/compose.yaml" | sort -u)
for name in $names; do
  case $name in
  */redis:*) image "$name" '[]' ;;
  */minio:*) image "$name" '["minio"]' ;;
  */ollama:*) image "$name" '["ollama"]' $'CMD ["serve"]\nENV OLLAMA_HOST=0.0.0.0' ;;
  */prometheus:*) image "$name" '["prometheus"]' ;;
  */grafana:*) image "$name" '["grafana"]' ;;
  esac
done
