---
# Where datasets, models and checkpoints are stored. Choose a large disk.
tunemesh_minio_data: /var/lib/tunemesh-minio

# The program: a file on the machine that runs Ansible, or a URL from which the host downloads it. This
# is the last free release of MinIO, for amd64.
tunemesh_minio_program: >-
  https://github.com/minio/minio/releases/download/RELEASE.2025-09-07T16-13-09Z/minio.linux-amd64.RELEASE.2025-09-07T16-13-09Z
# Its SHA-256, if it is downloaded.
tunemesh_minio_checksum: 7c5bd8512c6e966455b1d198209358b2d191c77a83ab377c4073281065fb855f
