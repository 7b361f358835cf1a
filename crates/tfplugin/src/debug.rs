//! A macro that implements `Debug` without the private state, which is opaque bytes and may hold secrets.

/// Implements `Debug` with only the listed fields, followed by `..`.
macro_rules! debug_without_private {
    ($($name:ident { $($field:ident),* })*) => {$(
        impl std::fmt::Debug for $name {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.debug_struct(stringify!($name))$(.field(stringify!($field), &self.$field))*.finish_non_exhaustive()
            }
        }
    )*};
}

pub(crate) use debug_without_private;
