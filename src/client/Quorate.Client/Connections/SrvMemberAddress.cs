namespace Quorate.Client.Connections;

/// <summary>A server from an SRV record (RFC 2782).</summary>
/// <param name="Priority">A server is used only if no server with a lower number can be reached.</param>
/// <param name="Weight">The relative share of the load that the server should get among those with the same priority.</param>
/// <param name="IsSecure">The record belongs to the service for TLS.</param>
internal sealed record SrvMemberAddress(string Host, int Port, int Priority, int Weight, bool IsSecure)
{
    public string Authority => Host.Contains(':', StringComparison.Ordinal) ? $"[{Host}]:{Port}" : $"{Host}:{Port}";

    public string Url => $"{(IsSecure ? "https" : "http")}://{Authority}";
}
