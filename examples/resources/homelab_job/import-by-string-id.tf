import {
  to = homelab_job.vacuum
  id = "vacuum"
}
