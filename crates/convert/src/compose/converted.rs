//! What has become of the services, for a caller that moves their data.

/// A service that has become an app or a job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConvertedService {
    /// The name of the project in Docker.
    pub project: String,
    pub service: String,
    /// The `.tf` file of the project.
    pub file: String,
    /// The name of the app or the job, such as `blog-db`.
    pub name: String,
    /// The resource, such as `homelab_app.blog_db`.
    pub address: String,
    pub is_job: bool,
    /// The name of its stack, which other projects may share.
    pub stack: Option<String>,
    /// Whether the resource has the attribute `service`.
    pub has_service: bool,
    pub volumes: Vec<ConvertedVolume>,
    /// The paths in the container whose source stays a folder or a file of the member. Shares, devices and the paths
    /// that every Linux has don't count.
    pub member_paths: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConvertedVolume {
    /// The path in the container.
    pub target: String,
    /// The name in Incus.
    pub name: String,
    /// The folder in the volume that the app sees.
    pub subpath: Option<String>,
}

/// A variable that has no default and is no secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequiredVariable {
    pub name: String,
    pub description: String,
}
