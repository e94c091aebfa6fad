using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Callers;

/// <summary>What a client's certificate counts for. That depends on the CAs that have verified it.</summary>
internal sealed record CallerStanding(CertifiedName Name)
{
    /// <summary>
    /// Whether the certificate is neither from an external CA nor from a cluster secret. As in etcd, only its common name counts
    /// then, only over gRPC, and it is checked only in the handshake.
    /// </summary>
    public bool FollowsEtcd { get; init; }

    /// <summary>Whether an external CA vouches for the caller. None can do so for root, or for a holder of the secret.</summary>
    public bool IsExternal { get; init; }

    /// <summary>Whether no other CA does, so that the caller has no rights but those of a user.</summary>
    public bool IsOnlyExternal { get; init; }

    /// <summary>The public key of the configured CA that vouches for the caller; empty for a CA of the system.</summary>
    public string CaKey { get; init; } = "";

    /// <summary>When the last configured certificate with that key expires, in UTC.</summary>
    public DateTime CaEnd { get; init; } = DateTime.MaxValue;

    /// <summary>Whether the caller may make calls.</summary>
    /// <param name="admitsExternal">Whether those that only an external CA vouches for may do so at present.</param>
    public bool IsServed(bool admitsExternal) => admitsExternal || !IsOnlyExternal;
}
