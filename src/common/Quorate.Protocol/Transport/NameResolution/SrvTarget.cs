namespace Quorate.Protocol.Transport.NameResolution;

/// <summary>The content of an SRV record (RFC 2782).</summary>
/// <param name="Host">The server's name, without the dot at its end.</param>
internal sealed record SrvTarget(string Host, int Port, int Priority, int Weight);
