using System.Text;
using Quorate.Mvcc.Backing;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>The versions of etcd that stored data needs (spec 05 §6).</summary>
/// <param name="Storage">The version of the database format; null before 3.6.</param>
/// <param name="Cluster">The highest cluster version that a member meets at its start; null if there is none.</param>
internal sealed record DataVersion(Version? Storage, Version? Cluster)
{
    private static readonly Version s_newest = EtcdVersion.ParseMinor(EtcdVersion.Newest)!;

    /// <param name="cluster">The cluster version at the database's index.</param>
    /// <param name="committed">The later entries that a member applies at its start.</param>
    public static DataVersion Of(Backend backend, Version? cluster, IEnumerable<Entry> committed)
    {
        IEnumerable<Version?> later = committed.Where(entry => entry.Type == EntryType.Normal)
            .Select(entry => EtcdVersion.ParseMinor(EntryPayload.ReadMembership(entry.Data)?.ClusterVersionSet?.Ver ?? ""));
        string storage = Encoding.ASCII.GetString(backend.ReadMeta(MetaKeys.StorageVersion));
        return new DataVersion(EtcdVersion.ParseMinor(storage), later.Append(cluster).Max());
    }

    /// <summary>Returns the version that a database needs if no member starts on it, and otherwise null.</summary>
    public static Version? FindUnsupported(Backend backend)
    {
        DataVersion data = Of(backend, new ClusterStore(0, backend, maxLearners: 0).View.Version, []);
        return data.IsNewerThan(s_newest) ? new[] { data.Storage, data.Cluster }.Max() : null;
    }

    /// <summary>Throws a <see cref="BootstrapException"/> if no member starts on this data, whatever its flags.</summary>
    public void CheckSupported()
    {
        if (IsNewerThan(s_newest))
        {
            throw Refuse(s_newest, new MemberLogger(null));
        }
    }

    public bool IsNewerThan(Version own) => FindStorageError(own) is not null || Cluster > own;

    /// <summary>Logs and returns etcd's error for data that <see cref="IsNewerThan"/> the member's own version.</summary>
    public BootstrapException Refuse(Version own, MemberLogger log)
    {
        string remedy = EtcdVersion.RemedyFor(new[] { Storage, Cluster }.Max()!);
        if (FindStorageError(own) is { } error)
        {
            log.Error("Failed to validate schema", ("error", error));
            return new BootstrapException(error) { Advice = remedy };
        }

        log.Error("this member is older than its cluster", ("cluster-version", Cluster!.ToString(2)),
            ("local-server-version", own.ToString(2)), ("remedy", remedy));
        return new BootstrapException("invalid downgrade; server version is lower than determined cluster version")
        {
            Advice = remedy,
        };
    }

    private string? FindStorageError(Version own)
    {
        if (Storage is not null && Storage.Major != own.Major)
        {
            return "changing major storage version is not supported";
        }

        // Before 3.6, etcd does not look at the storage version.
        return Storage > own && own.Minor >= 6 ? $"version \"{Storage}.0\" is not supported" : null;
    }
}
