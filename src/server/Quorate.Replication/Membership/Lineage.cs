using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;

namespace Quorate.Replication.Membership;

/// <summary>
/// The identity of one founding, restore or forced recovery of a cluster. etcd's cluster id depends only on flags, so clusters
/// with different data can share it. Members exchange their lineage beside it, and refuse members of another one.
/// </summary>
/// <param name="Source">
/// What the lineage continues: a hash of the state and the options for a restore, the <paramref name="Run"/> of the last lineage
/// that was no recovery for a recovery. It is 0 if there is none or it is unknown, which matches every source.
/// </param>
/// <param name="Run">
/// What tells two lineages with the same source apart. The members of a founding or a restore start without talking to each
/// other, so it is 0 until they have agreed on it through the log (<see cref="Complete"/>).
/// </param>
internal sealed record Lineage(LineageOrigin Origin, ulong Source, ulong Run)
{
    /// <summary>What an operator can do about two members with different lineages.</summary>
    public const string Advice = "one of the two has missed a restore or a recovery, or has lost its data and bootstrapped a new "
        + "cluster. Nothing was deleted. Decide whose data you want, and keep a copy of both data directories. If a majority "
        + "has that data, replace the other members (`etcdctl member replace`). Otherwise stop all members, and repeat the "
        + "restore on every host, or run `etcdutl recover` on the directory that you want";

    /// <summary>They have to fit into an HTTP header.</summary>
    public const int MaxAncestors = 12;

    public static Lineage Founded { get; } = new(LineageOrigin.Founded, 0, 0);

    /// <summary>The lineage of a directory that a tool without lineages has restored.</summary>
    public static Lineage RestoredElsewhere { get; } = new(LineageOrigin.Restored, 0, 0);

    /// <summary>
    /// The lowest member ids in the snapshot that was last restored. A snapshot does not name its cluster, but that cluster
    /// remembers these ids for ever. The runs that recoveries have continued follow. Earlier tools recorded neither.
    /// </summary>
    public IReadOnlyList<ulong> Ancestors { get; init; } = [];

    public string AncestorsText => string.Join(' ', Ancestors.Select(id => $"{id:x}"));

    public bool IsComplete => Run != 0;

    /// <summary>Whether the cluster was made from the data of another one.</summary>
    public bool IsRebuilt => Origin is LineageOrigin.Restored or LineageOrigin.Recovered;

    /// <summary>What a lineage has in common with all recoveries that descend from it.</summary>
    private ulong Root => Origin == LineageOrigin.Recovered ? Source : Run;

    /// <summary>Every member computes the same one, so the members need not agree on it.</summary>
    public static Lineage Inherited(ulong clusterId) => new(LineageOrigin.Inherited, 0, Math.Max(clusterId, 1));

    /// <param name="state">A digest of the restored state and of the options, which is the same for all restored members.</param>
    public static Lineage Restored(ReadOnlySpan<byte> state) => new(LineageOrigin.Restored, Hash(state), 0);

    /// <param name="former">The lineage of the recovered data directory; null if it has none.</param>
    public static Lineage Recovered(Lineage? former, Random random) =>
        new(LineageOrigin.Recovered, former?.Root ?? 0, (ulong)random.NextInt64(1, long.MaxValue))
        {
            Ancestors = former is null ? [] : [.. former.Ancestors.Append(former.Run).Except([0UL]).TakeLast(MaxAncestors)],
        };

    /// <summary>Whether two members are known to have different lineages. Null stands for a member without one.</summary>
    public static bool Differ(Lineage? one, Lineage? other) => one is not null && other is not null
        && (one.Origin != other.Origin || Conflict(one.Source, other.Source) || Conflict(one.Run, other.Run));

    /// <summary>Parses the result of <see cref="ToString"/>; returns null for any other text.</summary>
    public static Lineage? Parse(string? text, string? ancestors = null) =>
        text?.Split('-') is [string name, string source, string run]
        && Enum.GetValues<LineageOrigin>().Where(origin => NameOf(origin) == name).ToArray() is [LineageOrigin known]
        && TryParseHex(source, out ulong first) && TryParseHex(run, out ulong second)
            ? new Lineage(known, first, second) { Ancestors = ParseIds(ancestors ?? "") }
            : null;

    /// <param name="entry">
    /// The entry with which the first member published itself. It is committed, and its request id contains the time of that
    /// member's start.
    /// </param>
    public Lineage Complete(ReadOnlySpan<byte> entry) => this with { Run = Math.Max(Hash(entry), 1) };

    /// <summary>
    /// Whether this may be a forced recovery, once or repeatedly, of the cluster that has another lineage. With an unknown source
    /// it may: members that stop in vain can be started again, but two clusters that both take writes cannot be merged.
    /// </summary>
    public bool Replaces(Lineage? former) => Origin == LineageOrigin.Recovered && former is not null
        && (Source == 0 || Source == former.Root);

    public override string ToString() => $"{NameOf(Origin)}-{Source:x}-{Run:x}";

    /// <summary>Ignores the ancestors, which some members of a lineage may not know.</summary>
    public bool Equals(Lineage? other) => (Origin, Source, Run) == (other?.Origin, other?.Source, other?.Run);

    public override int GetHashCode() => HashCode.Combine(Origin, Source, Run);

    public static ulong[] ParseIds(string text) =>
        text.Length == 0 ? [] : [.. text.Split(' ').Select(word => TryParseHex(word, out ulong id) ? id : 0).Except([0UL])];

    private static bool Conflict(ulong one, ulong other) => one != other && one != 0 && other != 0;

    private static string NameOf(LineageOrigin origin) => origin.ToString().ToLowerInvariant();

    private static ulong Hash(ReadOnlySpan<byte> data) => BinaryPrimitives.ReadUInt64BigEndian(SHA256.HashData(data));

    private static bool TryParseHex(string text, out ulong number) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out number);
}
