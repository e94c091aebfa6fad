using System.Net;

namespace Quorate.Fairness;

/// <summary>
/// Identifies who makes calls on a connection. It is used only for records and reports, and grants no permissions.
/// </summary>
internal sealed class Caller(string user, EndPoint? remote)
{
    /// <summary>The member itself, or a client whose connection is not known.</summary>
    public static readonly Caller None = new("", null);

    /// <summary>The authenticated user, or else the name in the certificate; empty if there is neither.</summary>
    public string User => user;

    /// <summary>The client's IP address and port; null for a Unix socket, or if the connection is not known.</summary>
    public IPEndPoint? EndPoint { get; } = remote is IPEndPoint { Address.IsIPv4MappedToIPv6: true } mapped
        ? new IPEndPoint(mapped.Address.MapToIPv4(), mapped.Port)
        : remote as IPEndPoint;

    /// <summary>
    /// The count of the heap that the caller's connection holds. It is null unless a <c>ConnectionShedder</c> tracks the
    /// connection, as on the client ports of a member.
    /// </summary>
    public ConnectionHeapBytes? Footprint { get; init; }

    /// <summary>The IP address as text; empty if <c>EndPoint</c> is null.</summary>
    public string Host => field ??= EndPoint?.Address.ToString() ?? "";

    /// <summary>The IP address and the port as text; empty if <c>EndPoint</c> is null.</summary>
    public string Address => field ??= EndPoint?.ToString() ?? "";

    /// <summary>
    /// The IP address and the user, separated by a space. It omits the port, so it is the same for all connections of one user
    /// from one host.
    /// </summary>
    public string Name => field ??= $"{Host} {user}";

    /// <summary>Returns the parts of a <see cref="Name"/>.</summary>
    public static (string User, string Host) Split(string name)
    {
        string[] parts = name.Split(' ', 2);
        return (parts[1], parts[0]);
    }

    /// <summary>Returns the caller with this name on the same connection.</summary>
    public Caller As(string name) => name == user ? this : new Caller(name, EndPoint) { Footprint = Footprint };
}
