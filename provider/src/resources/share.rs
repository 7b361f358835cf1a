//! The attributes `nfs` and `smb`, which mounts and backups have.

use tfplugin::Attribute;

fn server() -> Attribute {
    Attribute::string("server")
        .required()
        .describe("The host name or the IP address of the NAS.")
}

pub(super) fn nfs() -> Attribute {
    Attribute::single(
        "nfs",
        [
            server(),
            Attribute::string("export")
                .required()
                .describe("The folder on the NAS, such as `/volume1/media`."),
            Attribute::string("version").optional().describe(
                "`3`, `4`, `4.0`, `4.1` or `4.2`. The default is the newest that the server has.",
            ),
        ],
    )
    .optional()
}

pub(super) fn smb() -> Attribute {
    Attribute::single("smb", [
        server(),
        Attribute::string("share").required().describe(
            "The name of the share, such as `scans`, or a folder in it, such as `scans/inbox`.",
        ),
        Attribute::string("username").optional().describe("The account on the NAS. Without it, the member connects as a guest."),
        Attribute::string("password_secret").optional().describe(
            "The name of the secret in `secrets_wo` that holds the password. That secret doesn't become an environment \
             variable of the app.",
        ),
        Attribute::string("domain").optional().describe("The domain or workgroup of the account."),
        Attribute::bool("server_inodes").optional().describe(
            "Whether the files get their inode numbers from the server; `true` if unset. Set it to `false` if reads fail \
             with \"Stale file handle\", as on a FRITZ!Box. That is the mount option `noserverino`.",
        ),
        Attribute::string("version").optional().describe(
            "`2.0`, `2.1`, `3`, `3.0`, `3.02` or `3.1.1`. The default is the newest that the server has, from `2.1` on.",
        ),
    ])
    .optional()
}
