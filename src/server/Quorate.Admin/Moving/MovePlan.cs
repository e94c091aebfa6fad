using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Quorate.Admin.Undo;

namespace Quorate.Admin.Moving;

/// <summary>The totals of a copy or a rename, and what the user should know before agreeing to it.</summary>
/// <param name="revision">Keys that are written after this revision stop the work.</param>
internal sealed class MovePlan(KeyMove move, ulong clusterId, long revision)
{
    /// <summary>A transaction with two conditions for each key, and one for their prefix, fits etcd's default limits.</summary>
    private const int MaxKeysAtOnce = 63;
    private const int MaxBytesAtOnce = 1_000_000;

    private ulong _digest;
    private long _bytes;
    private long _leased;
    private long _lostLeases;
    private bool _hasKubernetesObjects;

    public long Revision => revision;

    /// <summary>
    /// Has a part for the cluster and the request, and one for the sources' names and for which destinations were missing at the
    /// revision. Copying leaves it as it is. The deletion of a source or a destination changes it, and after a compaction leaves
    /// no other trace.
    /// </summary>
    public string Digest => $"{Identity}{_digest:x16}";

    public long Count { get; private set; }

    /// <summary>The number of destinations that exist, and get another value or lease.</summary>
    public long Overwritten { get; private set; }

    /// <summary>The number of destinations that are right already.</summary>
    public long Copied { get; private set; }

    /// <summary>Whether all keys fit into one transaction, unless the cluster has lower limits than usual.</summary>
    public bool FitsTransaction => Count == 1 || (Count <= MaxKeysAtOnce && _bytes <= MaxBytesAtOnce);

    /// <summary>The reasons, if any, for which the writes would stop halfway.</summary>
    public IReadOnlyList<string> Obstacles { get; set; } = [];

    private string Identity =>
        $"{clusterId ^ HashOf([.. move.From.Span, 0, .. move.To.Span, Convert.ToByte(move.IsRename)]):x16}-";

    /// <summary>
    /// Whether these keys are those of an earlier plan. If a rename finds all of them copied, only verified deletions are left,
    /// and it may itself have deleted the others.
    /// </summary>
    public bool Continues(string digest) => digest == Digest
        || (move.IsRename && Count > 0 && Copied == Count && digest.StartsWith(Identity, StringComparison.Ordinal));

    public void Add(MovedKey key)
    {
        _digest ^= HashOf([.. key.Source.Key.Span, Convert.ToByte(key.Now is null || key.Now.CreateRevision > revision)]);
        Count++;
        Copied += key.IsCopied ? 1 : 0;
        Overwritten += key is { IsCopied: false, Now: not null } ? 1 : 0;
        _bytes += UndoWriter.SizeOf(key.Copy) + key.Source.Key.Length;
        _leased += key.Source.Lease == 0 ? 0 : 1;
        _lostLeases += key.Now is { Lease: not 0 and var lease } && lease != key.Then.Lease ? 1 : 0;
        _hasKubernetesObjects = _hasKubernetesObjects || KubernetesKeys.Contain(key.Copy) || KubernetesKeys.Contain(key.Deletion);
    }

    public IEnumerable<string> Notes()
    {
        string name = Encoding.UTF8.GetString(move.To.Span);
        (bool Applies, string Text)[] notes =
        [
            (Copied > 0, $"Copies that are there already: {Copied}."),
            (name != name.Trim(), "The new name begins or ends with a space."),
            (_leased > 0, $"Keys with a lease: {_leased}. "
                + (move.IsRename ? "They keep it." : "Their copies have none, and do not expire.")),
            (_lostLeases > 0, $"Overwritten keys that lose their lease: {_lostLeases}. They may be locks or registrations."),
            (_hasKubernetesObjects, "These keys belong to Kubernetes, which cannot use an object under another name."),
        ];
        return notes.Where(note => note.Applies).Select(note => note.Text);
    }

    private static ulong HashOf(ReadOnlySpan<byte> bytes) => BinaryPrimitives.ReadUInt64BigEndian(SHA256.HashData(bytes));
}
