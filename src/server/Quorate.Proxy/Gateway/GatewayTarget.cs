using Quorate.Client.Connections;

namespace Quorate.Proxy.Gateway;

/// <summary>A member to which the gateway forwards connections, and whether it was reachable at the last attempt.</summary>
internal sealed class GatewayTarget(SrvMemberAddress service)
{
    private volatile bool _isActive = true;

    public SrvMemberAddress Service => service;

    public string Address { get; } = service.Host.Contains(':', StringComparison.Ordinal)
        ? $"[{service.Host}]:{service.Port}" : $"{service.Host}:{service.Port}";

    public bool IsActive
    {
        get => _isActive;
        set => _isActive = value;
    }
}
