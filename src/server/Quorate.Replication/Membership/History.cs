using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;

namespace Quorate.Replication.Membership;

/// <summary>
/// The identity of one founding, restore or forced recovery of a cluster. etcd's cluster id depends only on flags, so clusters
/// with different data can share it. Members exchange their history beside it, and refuse members of another one.
/// </summary>
/// <param name="Source">
/// What the history continues: a hash of the state and the options for a restore, the <paramref name="Run"/> of the last history
/// that was no recovery for a recovery. It is 0 if there is none or it is unknown, which matches every source.
/// </param>
/// <param name="Run">
/// What tells two histories with the same source apart. The members of a founding or a restore start without talking to each
/// other, so it is 0 until they have agreed on it through the log (<see cref="Complete"/>).
/// </param>
internal sealed record History(HistoryOrigin Origin, ulong Source, ulong Run)
{
    /// <summary>What an operator can do about two members with different histories.</summary>
    public const string Advice = "one of the two has missed a restore or a recovery, or has lost its data and bootstrapped a new "
        + "cluster. Nothing was deleted. Decide whose data you want, and keep a copy of both data directories. If a majority "
        + "has that data, replace the other members (`etcdctl member replace`). Otherwise stop all members, and repeat the "
        + "restore on every host, or run `etcdutl recover` on the directory that you want";

    public static History Founded { get; } = new(HistoryOrigin.Founded, 0, 0);

    /// <summary>The history of a directory that a tool without histories has restored.</summary>
    public static History RestoredElsewhere { get; } = new(HistoryOrigin.Restored, 0, 0);

    public bool IsComplete => Run != 0;

    /// <summary>Whether the cluster was made from the data of another one.</summary>
    public bool IsRebuilt => Origin is HistoryOrigin.Restored or HistoryOrigin.Recovered;

    /// <summary>What a history has in common with all recoveries that descend from it.</summary>
    private ulong Root => Origin == HistoryOrigin.Recovered ? Source : Run;

    /// <summary>Every member computes the same one, so the members need not agree on it.</summary>
    public static History Inherited(ulong clusterId) => new(HistoryOrigin.Inherited, 0, Math.Max(clusterId, 1));

    /// <param name="state">A digest of the restored state and of the options, which is the same for all restored members.</param>
    public static History Restored(ReadOnlySpan<byte> state) => new(HistoryOrigin.Restored, Hash(state), 0);

    /// <param name="former">The history of the recovered data directory; null if it has none.</param>
    public static History Recovered(History? former, Random random) =>
        new(HistoryOrigin.Recovered, former?.Root ?? 0, (ulong)random.NextInt64(1, long.MaxValue));

    /// <summary>Whether two members are known to have different histories. Null stands for a member without one.</summary>
    public static bool Differ(History? one, History? other) => one is not null && other is not null
        && (one.Origin != other.Origin || Conflict(one.Source, other.Source) || Conflict(one.Run, other.Run));

    /// <summary>Parses the result of <see cref="ToString"/>; returns null for any other text.</summary>
    public static History? Parse(string? text) =>
        text?.Split('-') is [string name, string source, string run]
        && Enum.GetValues<HistoryOrigin>().Where(origin => NameOf(origin) == name).ToArray() is [HistoryOrigin known]
        && TryParseHex(source, out ulong first) && TryParseHex(run, out ulong second)
            ? new History(known, first, second)
            : null;

    /// <param name="entry">
    /// The entry with which the first member published itself. It is committed, and its request id contains the time of that
    /// member's start.
    /// </param>
    public History Complete(ReadOnlySpan<byte> entry) => this with { Run = Math.Max(Hash(entry), 1) };

    /// <summary>
    /// Whether this may be a forced recovery, once or repeatedly, of the cluster that has another history. With an unknown source
    /// it may: members that stop in vain can be started again, but two clusters that both take writes cannot be merged.
    /// </summary>
    public bool Replaces(History? former) => Origin == HistoryOrigin.Recovered && former is not null
        && (Source == 0 || Source == former.Root);

    public override string ToString() => $"{NameOf(Origin)}-{Source:x}-{Run:x}";

    private static bool Conflict(ulong one, ulong other) => one != other && one != 0 && other != 0;

    private static string NameOf(HistoryOrigin origin) => origin.ToString().ToLowerInvariant();

    private static ulong Hash(ReadOnlySpan<byte> data) => BinaryPrimitives.ReadUInt64BigEndian(SHA256.HashData(data));

    private static bool TryParseHex(string text, out ulong number) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out number);
}
