using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Capture;

/// <summary>
/// Records what a watch does not tell, and a restore needs: how long leases live that keys were attached to, and each change of
/// users, roles and members.
/// </summary>
internal sealed class MetadataRecorder
{
    /// <summary>More new leases than these between two segments get a common time at a restore.</summary>
    private const int MostLeases = 1000;

    /// <summary>So many are remembered, so that memory does not grow with the number of leases that there ever were.</summary>
    private const int MostKnown = 100_000;

    private readonly HashSet<long> _known = [];
    private readonly HashSet<long> _new = [];
    private Administration? _administration;

    /// <summary>Remembers the leases that keys were attached to.</summary>
    public void Note(IEnumerable<Event> changes)
    {
        foreach (Event change in changes)
        {
            if (change.Kv.Lease != 0 && _new.Count < MostLeases && !_known.Contains(change.Kv.Lease))
            {
                _new.Add(change.Kv.Lease);
            }
        }
    }

    /// <exception cref="EtcdException">The source member is unreachable, or refuses a request.</exception>
    public async Task WriteAsync(SourceMember source, SegmentWriter writer, CancellationToken cancellation)
    {
        long[] leases = [.. _new];
        long[] seconds = await Task.WhenAll(leases.Select(lease => source.ReadLeaseTimeAsync(lease, cancellation)))
            .ConfigureAwait(false);
        foreach ((long id, long ttl) in leases.Zip(seconds).Where(lease => lease.Second > 0))
        {
            writer.Add(new Record { Lease = new GrantedLease { Id = id, TtlSeconds = ttl } }, DateTimeOffset.UtcNow);
        }

        if (_known.Count > MostKnown)
        {
            _known.Clear();
        }

        _known.UnionWith(_new);
        _new.Clear();
        Administration now = await AdministrationReader.ReadAsync(source, _administration, cancellation)
            .ConfigureAwait(false);
        if (!now.Equals(_administration))
        {
            writer.Add(new Record { Administration = now }, DateTimeOffset.UtcNow);
            _administration = now;
        }
    }
}
