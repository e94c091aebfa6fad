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

    /// <summary>The user needs permission for the keys in the request, or the role quorate-observer.</summary>
    KeysOrObserver,

    /// <summary>The user needs the role root or quorate-observer.</summary>
    RootOrObserver,

    /// <summary>The user needs the root role.</summary>
    Root,
}
