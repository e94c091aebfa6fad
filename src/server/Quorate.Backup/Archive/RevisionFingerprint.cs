using System.Security.Cryptography;
using Google.Protobuf;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Archive;

/// <summary>
/// The changes of the latest revision that was seen, as hashes. They tell a cluster from one that was restored from an older
/// state of it: revisions, id and addresses may be the same.
/// </summary>
internal sealed class RevisionFingerprint
{
    private byte[] _puts = [];
    private byte[] _deletes = [];

    /// <summary>0 for none.</summary>
    public long Revision { get; private set; }

    public void Add(Event change)
    {
        if (change.Kv.ModRevision != Revision)
        {
            (Revision, _puts, _deletes) = (change.Kv.ModRevision, [], []);
        }

        ref byte[] hash = ref change.Type == Event.Types.EventType.Delete ? ref _deletes : ref _puts;
        hash = SHA256.HashData([.. hash, .. change.Kv.ToByteArray()]);
    }

    /// <summary>
    /// Whether the cluster has sent the same changes for that revision. Deletions may be missing: older versions of etcd forget
    /// those of exactly the revision that they compact.
    /// </summary>
    public bool Matches(RevisionFingerprint received) =>
        _puts.AsSpan().SequenceEqual(received.Revision == Revision ? received._puts : [])
        && (received.Revision != Revision || received._deletes.Length == 0 || received._deletes.AsSpan().SequenceEqual(_deletes));
}
