# MinIO as the object store of a cluster. Its free edition gets no more security fixes: see
# docs/object-stores.md. Choose its keys first:
#
#   nomad var put nomad/jobs/minio access_key=tunemesh secret_key=...
#   nomad job run nomad/minio.nomad.hcl

variable "datacenters" {
  type    = list(string)
  default = ["*"]
}

variable "driver" {
  type        = string
  default     = "docker"
  description = "docker or podman; with raw_exec or exec, minio must be on the clients"
}

variable "image" {
  type    = string
  default = "quay.io/minio/minio:RELEASE.2025-09-07T16-13-09Z"
}

variable "command" {
  type        = string
  default     = "minio"
  description = "the program on the clients or in the image"
}

variable "data" {
  type        = string
  default     = "/var/lib/tunemesh-minio"
  description = "folder on the client that runs MinIO; it must exist"
}

variable "host" {
  type        = string
  default     = ""
  description = "name of the client with that folder; empty for any client, if they share it"
}

locals {
  container = contains(["docker", "podman"], var.driver)
}

job "minio" {
  datacenters = var.datacenters

  constraint {
    attribute = "${node.unique.name}"
    operator  = "regexp"
    value     = var.host == "" ? "." : "^${var.host}$"
  }

  group "minio" {
    network {
      port "s3" {
        static = 9000
      }
    }

    task "minio" {
      driver = var.driver

      config {
        image   = local.container ? var.image : null
        ports   = local.container ? ["s3"] : null
        volumes = local.container ? ["${var.data}:/data"] : null
        command = var.command
        args    = ["server", "--address", ":9000", local.container ? "/data" : var.data]
      }

      template {
        destination = "${NOMAD_SECRETS_DIR}/keys.env"
        env         = true
        data        = <<-EOT
          {{ with nomadVar "nomad/jobs/minio" }}
          MINIO_ROOT_USER={{ .access_key }}
          MINIO_ROOT_PASSWORD={{ .secret_key }}
          {{ end }}
        EOT
      }

      resources {
        cpu    = 500
        memory = 1024
      }

      service {
        name     = "tunemesh-minio"
        port     = "s3"
        provider = "nomad"

        check {
          type     = "http"
          path     = "/minio/health/live"
          interval = "10s"
          timeout  = "2s"
        }
      }
    }
  }
}
