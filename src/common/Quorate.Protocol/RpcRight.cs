namespace Quorate.Protocol;

/// <summary>Who may call a method while authentication is on (spec 03 §6.7). Its handler may demand more.</summary>
internal enum RpcRight
{
    /// <summary>A user with the root role, whose token is current in the sense of <c>User</c>.</summary>
    Root,

    /// <summary>Like <c>Root</c>, or with the role <see cref="ReservedRoles.Backup"/>.</summary>
    Backup,

    /// <summary>Like <c>Root</c>, or with the role <see cref="ReservedRoles.Maintainer"/>.</summary>
    Maintainer,

    /// <summary>Like <c>Root</c>, or with either of those two roles.</summary>
    BackupOrMaintainer,

    /// <summary>
    /// An existing user whose token is current. A token from before the last change of any user or role is outdated, unless the
    /// member knows that its user has kept the password and all permissions since.
    /// </summary>
    User,

    /// <summary>
    /// Anyone who has logged in, even with an outdated JWT, as in etcd. So a change of roles interrupts neither leases nor
    /// monitoring.
    /// </summary>
    Login,

    /// <summary>
    /// The right depends on the keys, users or roles that each request names. So it is not checked when the call arrives, but
    /// together with the token when the request is served or applied.
    /// </summary>
    PerRequest,

    Anyone,
}
