using System.Net.Sockets;

namespace Quorate.Proxy;

/// <summary>Describes in etcd's words why listening on an address has failed.</summary>
internal static class ListenFault
{
    public static string Text(SocketException error) => error.SocketErrorCode switch
    {
        SocketError.AddressAlreadyInUse => "address already in use",
        SocketError.AddressNotAvailable => "cannot assign requested address",
        SocketError.AccessDenied => "permission denied",
        _ => error.Message,
    };
}
