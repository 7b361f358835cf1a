# Rewrites the README or an example of a module for the module's own repository. It needs `module` and `version`.
#
# Sources name the registry, so that a user can copy them. Links become absolute, because the registries show the README
# at another address. Both stay on this version.

BEGIN {
    github = "https://github.com/homelab-ops"
    tag = "v" version
}

# The source of a module: `../..` for this one, `../../../NAME` for another, or a copy in the user's project.
/^ *source *= "(\.\.\/\.\.(\/\.\.\/[a-z]+)?|\.\/modules\/[a-z]+)"$/ {
    name = $3
    gsub(/.*\/|"/, "", name)
    indent = substr($0, 1, index($0, "source") - 1)
    # Keep the `=` signs aligned, as `tofu fmt` does.
    width = index($0, "=") - length(indent) - 2
    setting = indent "%-" (width < 7 ? 7 : width) "s = \"%s\"\n"
    printf setting, "source", "homelab-ops/" (name == ".." ? module : name) "/homelab"
    printf setting, "version", version
    next
}

FILENAME ~ /\.md$/ {
    sub(/`homelabctl init --module [a-z]+` copies this module into your project\./, "`version` keeps you on one release.")
    done = ""
    while (match($0, /\]\([^)]*\)/)) {
        done = done substr($0, 1, RSTART + 1) absolute(substr($0, RSTART + 2, RLENGTH - 3)) ")"
        $0 = substr($0, RSTART + RLENGTH)
    }
    $0 = done $0
}

{ print }

function absolute(link, other) {
    if (link ~ /^(#|[a-z]+:)/)
        return link
    if (sub(/^\.\.\/\.\.\//, "", link))
        return github "/terraform-provider-homelab/blob/" tag "/" link
    if (sub(/^\.\.\//, "", link)) {
        other = link
        sub(/[\/#].*/, "", other)
        return github "/terraform-homelab-" other "/tree/" tag substr(link, length(other) + 1)
    }
    return github "/terraform-homelab-" module "/tree/" tag "/" link
}
