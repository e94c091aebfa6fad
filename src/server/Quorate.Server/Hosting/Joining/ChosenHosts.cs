using System.Net;
using Quorate.Replication.Membership;

namespace Quorate.Server.Hosting.Joining;

/// <summary>What a member with --join has chosen for its URLs. It is stored for a restart at which DNS fails.</summary>
/// <param name="Address">Null if the flags left no address open.</param>
/// <param name="Names">The names of its certificates that it announces.</param>
internal sealed record ChosenHosts(IPAddress? Address, IReadOnlyList<(IPEndPoint Listener, string Name)> Names)
{
    /// <summary>Whether this host resolves the name in the peer URL to a loopback address. This is not stored.</summary>
    public bool PeerNameIsLoopbackHere { get; init; }

    /// <summary>Returns the choices of the last start. Malformed lines are ignored.</summary>
    public static ChosenHosts Read(MemberRecord record)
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

    public void Write(MemberRecord record)
    {
        record.Address.Update(Address is null ? [] : [$"{Address}"]);
        record.Names.Update([.. Names.Select(each => $"{each.Listener} {each.Name}")]);
    }
}
