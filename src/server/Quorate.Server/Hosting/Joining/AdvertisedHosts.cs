using System.Net;
using Quorate.Replication.Membership;

namespace Quorate.Server.Hosting.Joining;

/// <summary>
/// The address and the names that a member with --join has chosen for its URLs. They are stored, so that it can restart with the
/// same URLs while DNS is down.
/// </summary>
/// <param name="Address">The chosen address of this host; null if the flags made a choice unnecessary.</param>
/// <param name="Names">
/// The host names that the member advertises instead of an IP address, each with the address and port that it stands for. The
/// member's certificates cover these names.
/// </param>
internal sealed record AdvertisedHosts(IPAddress? Address, IReadOnlyList<(IPEndPoint Listener, string Name)> Names)
{
    /// <summary>
    /// Whether this host resolves the name chosen for the peer URL to 127.0.1.1, as Debian does with its own host name. The
    /// member then cannot test that URL by calling it. This property is not stored.
    /// </summary>
    public bool PeerNameIsLoopbackHere { get; init; }

    /// <summary>Returns the choices of the last start. Malformed lines are ignored.</summary>
    public static AdvertisedHosts Read(MemberMarkerFiles record)
    {
        List<(IPEndPoint, string)> names = [];
        foreach (string line in record.Names.Read())
        {
            if (line.Split(' ') is [string place, string name] && IPEndPoint.TryParse(place, out IPEndPoint? listener))
            {
                names.Add((listener, name));
            }
        }

        return new(IPAddress.TryParse(record.Address.Read().FirstOrDefault(), out IPAddress? address) ? address : null, names);
    }

    public void Write(MemberMarkerFiles record)
    {
        record.Address.Update(Address is null ? [] : [$"{Address}"]);
        record.Names.Update([.. Names.Select(each => $"{each.Listener} {each.Name}")]);
    }
}
