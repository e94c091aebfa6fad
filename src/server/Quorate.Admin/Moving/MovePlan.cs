using System.Text;
using Quorate.Admin.Plans;

namespace Quorate.Admin.Moving;

/// <summary>The totals of a copy or a rename, and what it adds to the <see cref="PlanReview"/> of its steps.</summary>
/// <param name="revision">Keys that are written after this revision stop the work.</param>
internal sealed class MovePlan(KeyMove move, ulong clusterId, long revision)
{
    /// <summary>A transaction with two conditions for each key, and one for their prefix, fits etcd's default limits.</summary>
    private const int MaxKeysAtOnce = 63;
    private const int MaxBytesAtOnce = 1_000_000;

    private ulong _keys;
    private long _bytes;

    public long Revision => revision;

    /// <summary>
    /// Covers the names of the sources that are not skipped, and which of their destinations were missing at the revision. So it
    /// changes if a source or a destination is deleted, or if a lease comes or goes that makes a copy skip the key.
    /// </summary>
    public PlanDigest Digest => new(clusterId ^ move.Leases.Digest
        ^ PlanDigest.HashOf([.. move.From.Span, 0, .. move.To.Span, Convert.ToByte(move.IsRename)]), _keys);

    /// <summary>The number of keys that are not skipped.</summary>
    public long Count { get; private set; }

    public long Skipped { get; private set; }

    /// <summary>The number of destinations that exist, and get another value or lease.</summary>
    public long Overwritten { get; private set; }

    /// <summary>The number of destinations that are right already.</summary>
    public long Copied { get; private set; }

    /// <summary>The number of sources that were deleted before a rename was resumed, and that have a copy.</summary>
    public long Gone { get; set; }

    /// <summary>Whether all keys fit into one transaction, unless the cluster has lower limits than usual.</summary>
    public bool FitsTransaction => Count == 1 || (Count <= MaxKeysAtOnce && _bytes <= MaxBytesAtOnce);

    public void Add(MovedKey key)
    {
        if (key.IsSkipped)
        {
            Skipped++;
            return;
        }

        bool wasMissing = key.Now is null || key.Now.CreateRevision > revision;
        _keys ^= PlanDigest.HashOf([.. key.Source.Key.Span, Convert.ToByte(wasMissing)]);
        Count++;
        Copied += key.IsCopied ? 1 : 0;
        Overwritten += key is { IsCopied: false, Now: not null } ? 1 : 0;
        _bytes += PlanWriter.SizeOf(key.Copy) + key.Source.Key.Length;
    }

    public IEnumerable<string> Notes()
    {
        if (Copied > 0)
        {
            yield return $"Copies that are there already: {Copied}.";
        }

        if (Gone > 0)
        {
            yield return $"Sources that are gone already, and whose copies stay: {Gone}.";
        }

        string name = Encoding.UTF8.GetString(move.To.Span);
        if (name != name.Trim())
        {
            yield return "The new name begins or ends with a space.";
        }
    }

    public IEnumerable<string> Obstacles()
    {
        if (Overwritten > 0 && move is { IsRename: true, Overwrites: false })
        {
            yield return $"The rename would replace another value or lease in {ValueText.Keys(Overwritten)}, which may be the "
                + "newer one. To replace it, add --overwrite. To keep it, delete the key under its old name first.";
        }

        if (Skipped > 0 && !move.IsPrefix)
        {
            yield return "The key or its destination has a lease. "
                + $"To copy it anyway, set {move.Names.LeasedKeys} to permanent or a time to live.";
        }
    }
}
