# Ollama words the assistant's answers (docs/assistant.md).
#
#   nomad job run nomad/ollama.nomad.hcl

variable "datacenters" {
  type    = list(string)
  default = ["*"]
}

variable "driver" {
  type        = string
  default     = "docker"
  description = "docker or podman; with raw_exec or exec, ollama must be on the clients"
}

variable "image" {
  type    = string
  default = "docker.io/ollama/ollama:0.40.4"
}

variable "command" {
  type        = string
  default     = "ollama"
  description = "the program on the clients, for raw_exec and exec"
}

variable "data" {
  type        = string
  default     = "/var/lib/tunemesh-ollama"
  description = "folder for models on the client that runs Ollama; it must exist"
}

locals {
  container = contains(["docker", "podman"], var.driver)
}

job "ollama" {
  datacenters = var.datacenters

  group "ollama" {
    network {
      port "http" {
        static = 11434
      }
    }

    task "ollama" {
      driver = var.driver

      config {
        image   = local.container ? var.image : null
        ports   = local.container ? ["http"] : null
        volumes = local.container ? ["${var.data}:/data"] : null
        command = local.container ? "serve" : var.command # the image starts ollama by itself
        args    = local.container ? [] : ["serve"]
      }

      env {
        OLLAMA_HOST   = "0.0.0.0:11434"
        OLLAMA_MODELS = local.container ? "/data" : var.data
        HOME          = "${NOMAD_TASK_DIR}"
      }

      resources {
        cpu    = 2000
        memory = 4096
      }

      service {
        name     = "tunemesh-ollama"
        port     = "http"
        provider = "nomad"

        check {
          type     = "http"
          path     = "/api/version"
          interval = "10s"
          timeout  = "2s"
        }
      }
    }
  }
}
