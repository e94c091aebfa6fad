using System.Numerics;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Tests.Start.Rules;

/// <summary>
/// A host of the <see cref="SmallWorld"/>. Sets of members are bit masks. The member with the id n belongs to the host n % 4, so
/// a set of members also says where they are listed.
/// </summary>
/// <param name="Id">0 for an empty disk.</param>
internal readonly record struct ModelHost(int Id, ulong ClusterId, Lineage? Lineage, ulong Members, ulong Removed)
{
    public const int Count = 4;

    /// <summary>They are kept apart from the lineage, whose equality ignores them.</summary>
    public ulong Ancestors { get; init; }

    /// <summary>The number of restores between the founders and this data.</summary>
    public int Restores { get; init; }

    public bool IsRunning { get; init; }

    public bool IsReady { get; init; }

    /// <summary>The hosts to which it has given way, as a bit mask.</summary>
    public int Rivals { get; init; }

    public int Voters => BitOperations.PopCount(Members);

    public ModelHost Stopped => this with { IsRunning = false, IsReady = false };

    public static ulong AllAt(int host) => 0x1111_1111_1111_1111UL << host;

    public bool HasRemoved(ModelHost other) => ClusterId == other.ClusterId && (Removed & (1UL << other.Id)) != 0;

    /// <summary>Returns what other hosts can find out.</summary>
    public HostState Describe(bool hasLeader) => new(ClusterId, Lineage! with { Ancestors = IdsIn(Ancestors) },
        [.. IdsIn(Members).Select(id => new ClusterMember(id, UrlsOf(id), "name", UrlsOf(id), false))], UrlsOf((ulong)Id))
    {
        JoinChecksum = 1,
        IsStarting = !IsReady,
        HasLeader = hasLeader,
        Removed = IdsIn(Removed),
    };

    public HostState DescribeLocally(bool hasLeader) =>
        Describe(hasLeader) with { ClientUrls = UrlsOf((ulong)Id) };

    public override string ToString() =>
        $"{Id} of {Lineage} [{string.Join(' ', IdsIn(Members))}] running={IsRunning} ready={IsReady} rivals={Rivals:b5}";

    private static string[] UrlsOf(ulong id) => [$"http://host{id % Count}"];

    private static ulong[] IdsIn(ulong set) =>
        [.. Enumerable.Range(0, 64).Where(id => (set & (1UL << id)) != 0).Select(id => (ulong)id)];
}
