using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;

namespace Quorate.Replication.Membership;

/// <summary>
/// The identity of one founding, restore or forced recovery of a cluster. etcd's cluster id depends only on flags, so clusters
/// with different data can share it. Members therefore send their lineage along with the cluster id, and refuse peers that have a
/// different lineage.
/// </summary>
/// <param name="Source">
/// Identifies the data that the lineage began with. For a restore, it is a hash of the restored state and the options. For a
/// forced recovery, it is the <paramref name="Run"/> of the most recent earlier lineage that was not itself a recovery. It is 0
/// if there is no such data or it is unknown, and 0 matches every source.
/// </param>
/// <param name="Run">
/// A number that distinguishes lineages with the same source, such as two restores of one snapshot. The members of a new or
/// restored cluster start without talking to each other, so it is 0 until they have agreed on it through the log (see
/// <see cref="Complete"/>).
/// </param>
internal sealed record Lineage(LineageOrigin Origin, ulong Source, ulong Run)
{
    /// <summary>What an operator can do about two members with different lineages.</summary>
    public const string Advice = "one of the two has missed a restore or a recovery, or has lost its data and bootstrapped a new "
        + "cluster. Nothing was deleted. Decide whose data you want, and keep a copy of both data directories. If a majority "
        + "has that data, replace the other members (`etcdctl member replace`). Otherwise stop all members, and repeat the "
        + "restore on every host, or run `etcdutl recover` on the directory that you want";

    /// <summary>The maximum number of <see cref="Ancestors"/>. It is small, because they are sent in an HTTP header.</summary>
    public const int MaxAncestors = 12;

    public static Lineage Founded { get; } = new(LineageOrigin.Founded, 0, 0);

    /// <summary>
    /// The lineage of a directory that was restored by a tool which writes no lineage, such as etcd's. Its source is unknown.
    /// </summary>
    public static Lineage RestoredElsewhere { get; } = new(LineageOrigin.Restored, 0, 0);

    /// <summary>
    /// Numbers that identify the clusters from which this one descends. First come the lowest member ids in the snapshot that was
    /// last restored. A snapshot does not name its cluster, but that cluster remembers these ids for ever, even after their
    /// removal. Then comes the <see cref="Run"/> of each lineage that a forced recovery has continued. A recovery keeps only the
    /// last <see cref="MaxAncestors"/> numbers. The list is empty for a cluster that was never restored or recovered, and if the
    /// tools of etcd or of an earlier release did that.
    /// </summary>
    public IReadOnlyList<ulong> Ancestors { get; init; } = [];

    public string AncestorsText => string.Join(' ', Ancestors.Select(id => $"{id:x}"));

    public bool IsComplete => Run != 0;

    /// <summary>Whether the cluster was made from the data of another one.</summary>
    public bool IsRebuilt => Origin is LineageOrigin.Restored or LineageOrigin.Recovered;

    /// <summary>
    /// The <see cref="Run"/> of the most recent lineage in this one's history that was not a forced recovery; 0 if it is unknown.
    /// A lineage shares it with all recoveries that descend from it.
    /// </summary>
    private ulong Root => Origin == LineageOrigin.Recovered ? Source : Run;

    /// <summary>
    /// Returns the lineage for a cluster that was started by etcd or an earlier release, and so has none. It depends only on the
    /// cluster id, so all members compute the same one without communicating.
    /// </summary>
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

    /// <summary>
    /// Returns this lineage with its <see cref="Run"/>, which is the hash of a log entry that is the same on all members.
    /// </summary>
    /// <param name="entry">
    /// The entry with which the first member published itself. It is committed, and its request id contains the time of that
    /// member's start.
    /// </param>
    public Lineage Complete(ReadOnlySpan<byte> entry) => this with { Run = Math.Max(Hash(entry), 1) };

    /// <summary>
    /// Whether this lineage may come from one or more forced recoveries of the cluster with the lineage
    /// <paramref name="former"/>. If the source is unknown, the answer is yes, because that is the safer mistake: members that
    /// stop needlessly can be started again, but two clusters that both accept writes cannot be merged.
    /// </summary>
    public bool Replaces(Lineage? former) => Origin == LineageOrigin.Recovered && former is not null
        && (Source == 0 || Source == former.Root);

    public override string ToString() => $"{NameOf(Origin)}-{Source:x}-{Run:x}";

    /// <summary>
    /// Compares origin, source and run. It ignores the ancestors, because some members of a lineage may not know them.
    /// </summary>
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
