using System.Diagnostics.CodeAnalysis;

namespace Quorate.Auth;

/// <summary>
/// An authenticated user, and the revision of the users and roles at which that user was identified (spec 03 §6.6).
/// </summary>
internal sealed record AuthInfo(string Username, ulong Revision)
{
    /// <summary>Whether only an external CA vouches for the caller's connection. A log entry does not record it.</summary>
    internal bool IsExternal { get; init; }

    /// <summary>
    /// The snapshot of users and roles against which a simple token or a certificate was checked. <c>AuthView.Upholds</c>
    /// compares it with the current one, so that a change which takes nothing from this caller does not fail its call. It is null
    /// for a JWT and for the header of a log entry, which any later change makes outdated.
    /// </summary>
    internal AuthView? Basis { get; init; }

    /// <summary>A caller without a user is null, unless it needs an object to carry <see cref="IsExternal"/>.</summary>
    internal static bool IsNameless([NotNullWhen(false)] AuthInfo? caller) =>
        caller is null or { IsExternal: true, Username: "" };

    /// <summary>Returns null for a nameless caller.</summary>
    internal static string? NameOf(AuthInfo? caller) => IsNameless(caller) ? null : caller.Username;

    public bool Equals(AuthInfo? other) => Username == other?.Username && Revision == other.Revision;

    public override int GetHashCode() => HashCode.Combine(Username, Revision);
}
