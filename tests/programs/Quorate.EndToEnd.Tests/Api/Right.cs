namespace Quorate.EndToEnd.Tests.Api;

/// <summary>The permission that a request needs while auth is enabled (spec 03 §6.7).</summary>
internal enum Right
{
    /// <summary>The request needs no token.</summary>
    None,

    /// <summary>The request needs the token of any user.</summary>
    Login,

    /// <summary>The request needs a token that is not revoked or outdated.</summary>
    User,

    /// <summary>The user needs permission for the keys in the request.</summary>
    Keys,

    /// <summary>The user needs permission for the keys in the request, or the role quorate-backup.</summary>
    KeysOrBackup,

    /// <summary>The user needs permission for the keys in the request, or the role quorate-observer or quorate-backup.</summary>
    KeysOrObserver,

    /// <summary>The user needs the role root, quorate-observer or quorate-backup.</summary>
    RootOrObserver,

    /// <summary>The user needs the role root or quorate-backup.</summary>
    RootOrBackup,

    /// <summary>The user needs the role root or quorate-maintainer.</summary>
    RootOrMaintainer,

    /// <summary>The user needs the role root, quorate-backup or quorate-maintainer.</summary>
    RootOrBackupOrMaintainer,

    /// <summary>The user needs the root role.</summary>
    Root,
}
