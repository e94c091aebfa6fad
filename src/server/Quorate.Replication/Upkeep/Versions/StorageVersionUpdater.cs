using System.Text;
using Quorate.Mvcc.Backing;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Upkeep.Versions;

/// <summary>Adjusts the version of the local database to the cluster version (spec 04 §10.3).</summary>
internal sealed class StorageVersionUpdater(MemberContext local, Applier applier)
{
    /// <summary>Up to and including this version of etcd, the database does not contain a storage version.</summary>
    private static readonly Version s_unversionedStorage = new(3, 5);

    private readonly MemberOptions _options = local.Options;
    private readonly MemberLogger _log = local.Log;
    private readonly Backend _backend = applier.ReplicatedState.Backend;

    /// <summary>
    /// Makes the stored version equal to the cluster version, if this member emulates etcd 3.6 or later. The change is queued for
    /// the applier, because only the applier may change the contents of the database.
    /// </summary>
    public void Update()
    {
        if (_options.CompatVersion < new Version(3, 6) || local.Cluster.Version is not { } version || version < new Version(3, 5))
        {
            return;
        }

        applier.Call(() =>
        {
            Version stored = EtcdVersion.ParseMinor(Encoding.ASCII.GetString(_backend.ReadMeta(MetaKeys.StorageVersion)))
                ?? s_unversionedStorage;
            if (stored == version)
            {
                return;
            }

            _log.Info("cluster version differs from storage version.", ("cluster-version", $"{version.ToString(2)}.0"),
                ("storage-version", $"{stored.ToString(2)}.0"));
            while (stored != version)
            {
                stored = new Version(stored.Major, stored.Minor + Math.Sign(version.Minor - stored.Minor));
                Store(stored);
            }

            if (local.Cluster.DowngradeTarget == version)
            {
                _log.Info("The server is ready to downgrade", ("target-version", $"{version.ToString(2)}.0"),
                    ("server-version", local.AdvertisedVersion));
            }
        });
    }

    private void Store(Version version)
    {
        string text = $"{version.ToString(2)}.0";
        if (version == s_unversionedStorage)
        {
            _backend.Delete(Buckets.Meta, MetaKeys.StorageVersion);
        }
        else
        {
            _backend.Put(Buckets.Meta, MetaKeys.StorageVersion, Encoding.ASCII.GetBytes(text));
        }

        _log.Info("updated storage version", ("new-storage-version", text));
    }
}
