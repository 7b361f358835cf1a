# Import a job by its name.
tofu import homelab_job.vacuum vacuum
