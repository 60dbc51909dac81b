#!/usr/bin/env bash
# Runs MinIO or Garage in the place of the embedded object store, so that the same tests run against
# them. Like the embedded store, it reads artifacts.ServerConfig from its input and ends with that input.
set -euo pipefail
read -r config
field() { sed -E 's/.*"'"$1"'":"([^"]*)".*/\1/' <<< "$config"; }
data=$(field data) address=$(field address) access=$(field access_key) secret=$(field secret_key)

exec 3<&0
(cat <&3; kill -KILL $$) > /dev/null 2>&1 &

case $1 in
minio)
  MINIO_ROOT_USER=$access MINIO_ROOT_PASSWORD=$secret MINIO_BROWSER=off MINIO_UPDATE=off \
    exec minio server --quiet --address "$address" --certs-dir "$data.certs" "$data"
  ;;
garage)
  # The steps of docs/object-stores.md.
  export GARAGE_CONFIG_FILE=$data/garage.toml RUST_LOG=warn
  rpc=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
  cat > "$GARAGE_CONFIG_FILE" << EOT
metadata_dir = "$data/meta"
data_dir = "$data/blocks"
replication_factor = 1
db_engine = "sqlite"
rpc_bind_addr = "127.0.0.1:$rpc"
rpc_secret = "$secret"
[s3_api]
api_bind_addr = "$address"
s3_region = "us-east-1"
EOT
  if [[ ! -d $data/meta ]]; then
    # Without the S3 port, so that no test sees a half-finished setup.
    grep -v api_bind_addr "$GARAGE_CONFIG_FILE" > "$data/setup.toml"
    garage --config "$data/setup.toml" server &
    setup=$!
    trap 'kill $setup' EXIT
    until garage status > /dev/null 2>&1; do sleep 0.1; done
    garage layout assign --zone lab --capacity 1T "$(garage node id --quiet | cut -c 1-16)"
    garage layout apply --version 1
    garage key import --yes -n tunemesh "$access" "$secret"
    for bucket in datasets models checkpoints artifacts backups; do
      garage bucket create $bucket
      garage bucket allow --read --write $bucket --key tunemesh
    done
    kill $setup
    wait $setup || true
  fi
  exec garage server
  ;;
*)
  echo "TUNEMESH_TEST_STORE is $1, want minio or garage" >&2
  exit 2
  ;;
esac
