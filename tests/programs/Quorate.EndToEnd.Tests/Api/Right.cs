namespace Quorate.EndToEnd.Tests.Api;

/// <summary>What a caller needs for a call while auth is on (spec 03 §6.7).</summary>
internal enum Right
{
    /// <summary>Nothing, not even a login.</summary>
    None,

    /// <summary>To be logged in.</summary>
    Login,

    /// <summary>The right to the keys that the call names.</summary>
    Keys,

    /// <summary>The role root.</summary>
    Root,
}
