using System.Net;
using Quorate.Client.Connections;

namespace Quorate.Proxy.Gateway;

/// <summary>A place to which the gateway forwards connections, and whether it was reachable at the last attempt.</summary>
/// <param name="member">The address of the service at which a member answers; null for any of its addresses.</param>
internal sealed class GatewayTarget(SrvMemberAddress service, Endpoint? member = null)
{
    private volatile bool _isActive = true;

    public SrvMemberAddress Service => service;

    public Endpoint? Member => member;

    public EndPoint Place { get; } = member?.Address.Address ?? new DnsEndPoint(service.Host, service.Port);

    public string Address { get; } = member?.Address.ToString() ?? service.Authority;

    public bool IsActive
    {
        get => _isActive;
        set => _isActive = value;
    }
}
