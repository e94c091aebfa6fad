using Google.Protobuf;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Capture;

/// <summary>
/// Records what a restore needs and a watch does not report: the time to live of the leases that keys were attached to, and each
/// change of users, roles and members. Its methods throw an <see cref="EtcdException"/> if the member is lost, or refuses.
/// </summary>
internal sealed class MetadataRecorder(SourceMember source, SegmentWriter writer, BackupClock clock)
{
    private const int LeasesAtOnce = 64;

    /// <summary>
    /// The leases that were already looked up for the current segment. Each segment looks them up again, because an id can be
    /// granted again with another time to live.
    /// </summary>
    private readonly HashSet<long> _read = [];
    private readonly HashSet<long> _unread = [.. writer.Position.UnreadLeases];

    /// <summary>Users, roles and members as they were last read; null before that.</summary>
    public AuthAndMembers? AuthAndMembers { get; private set; }

    /// <summary>
    /// Remembers the leases to which these changes attach keys, so that <c>RecordLeasesAsync</c> asks for their time to live.
    /// </summary>
    public void Note(IEnumerable<Event> changes) =>
        _unread.UnionWith(changes.Select(change => change.Kv.Lease).Where(lease => lease != 0 && !_read.Contains(lease)));

    /// <summary>
    /// Asks the cluster for the time to live of each noted lease that has not been looked up yet, and adds it to the segment if
    /// the lease still exists. Call it soon after <c>Note</c>, because a lease or the whole cluster may be gone at any moment.
    /// </summary>
    public async Task RecordLeasesAsync(CancellationToken cancellation)
    {
        foreach (long[] leases in _unread.ToArray().Chunk(LeasesAtOnce))
        {
            long[] seconds = await Task.WhenAll(leases.Select(lease => source.ReadLeaseTimeAsync(lease, cancellation)))
                .ConfigureAwait(false);
            foreach ((long id, long ttl) in leases.Zip(seconds).Where(lease => lease.Second > 0))
            {
                writer.Add(new Record { Lease = new GrantedLease { Id = id, TtlSeconds = ttl } }, clock.Now);
            }

            _unread.ExceptWith(leases);
            _read.UnionWith(leases);
        }
    }

    /// <summary>
    /// Reads users, roles and members from the cluster, and adds them to the segment if they differ from the last reading.
    /// </summary>
    /// <param name="always">Whether to record them even if nothing has changed.</param>
    public async Task RecordAuthAndMembersAsync(bool always, CancellationToken cancellation)
    {
        AuthAndMembers = await AuthAndMembersReader.ReadAsync(source, AuthAndMembers, clock, cancellation).ConfigureAwait(false);
        Position position = writer.Position;
        ByteString digest = AuthAndMembersText.Digest(AuthAndMembers);
        if (always || digest != position.AuthAndMembersDigest)
        {
            AuthAndMembers.Previous = position.AuthAndMembersRead;
            writer.Add(new Record { AuthAndMembers = AuthAndMembers }, clock.Now);
        }

        (position.AuthAndMembersDigest, position.AuthAndMembersRead) = (digest, AuthAndMembers.Read);
    }

    /// <summary>
    /// Prepares the segment for saving. It records the leases whose time to live has not been read yet, so that they are still
    /// looked up after a reconnection or a restart.
    /// </summary>
    public void EndSegment()
    {
        _read.Clear();
        writer.Position.UnreadLeases.Clear();
        writer.Position.UnreadLeases.AddRange(_unread);
    }
}
