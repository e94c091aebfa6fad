namespace Quorate.Protocol;

/// <summary>Who may call a method while authentication is on (spec 03 §6.7). Its handler may demand more.</summary>
internal enum RpcRight
{
    /// <summary>A user with the root role, whose token is current.</summary>
    Root,

    /// <summary>An existing user whose token is current. A JWT stops being current as soon as any user or role changes.</summary>
    User,

    /// <summary>
    /// Anyone who has logged in, even with an outdated JWT, as in etcd. So a change of roles interrupts neither leases nor
    /// monitoring.
    /// </summary>
    Login,

    /// <summary>
    /// It depends on the keys, users or roles that each request names. They are checked together with the token, when the request
    /// is read or applied.
    /// </summary>
    PerRequest,

    Anyone,
}
