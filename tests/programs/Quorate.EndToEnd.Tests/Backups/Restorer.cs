using Quorate.Backup;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Restore;
using Quorate.Backup.Stores;
using Quorate.Server.Logging;

namespace Quorate.EndToEnd.Tests.Backups;

/// <summary>
/// Restores a backup as etcdutl does, and reads the result. A rejected restore throws a <see cref="BackupException"/>.
/// </summary>
internal sealed class Restorer(IBackupStore store, string folder, string peerUrl)
{
    private readonly NewCluster _cluster = NewCluster.Parse(ModelledCluster.Name, peerUrl, $"{ModelledCluster.Name}={peerUrl}",
        ModelledCluster.Token, EtcdLog.Default);

    /// <summary>The directory that contains the result of the last restore.</summary>
    public string DataDirectory => $"{folder}/restored";

    public Restored Run(RestoreRequest request, bool keepsRevision = true)
    {
        var catalog = BackupCatalog.Load(store);
        var point = RestorePoint.Find(catalog, request);
        return Run(catalog, BackupRestore.Plan(catalog, point, keepsRevision, members: 1)) with { Point = point };
    }

    public Restored Run(string token)
    {
        var catalog = BackupCatalog.Load(store);
        return Run(catalog, RestoreToken.Parse(token, catalog));
    }

    private Restored Run(BackupCatalog catalog, RestorePlan plan)
    {
        if (Directory.Exists(DataDirectory))
        {
            Directory.Delete(DataDirectory, recursive: true);
        }

        using var target = RestoreTarget.Claim(DataDirectory, wal: null);
        BackupRestore.Result result = BackupRestore.Run(catalog, plan, target, _cluster, (_, _, _) => { });
        ClusterState state = RestoredDatabase.Read(DataDirectory);
        Assert.Equal(Math.Max(plan.Revision, plan.RaisedRevision), state.Revision);
        return new Restored(state with { Revision = plan.Revision }, plan, result,
            File.ReadAllText($"{DataDirectory}/member/history"));
    }

    /// <param name="State">The restored cluster state. Its revision does not include any revision bump.</param>
    /// <param name="Identity">Identifies the restored data. Members with different identities refuse to form a cluster.</param>
    public sealed record Restored(ClusterState State, RestorePlan Plan, BackupRestore.Result Result, string Identity)
    {
        /// <summary>
        /// The restore point that was found for the requested time or revision. Null if the restore used the --point value that
        /// an earlier restore printed.
        /// </summary>
        public RestorePoint? Point { get; init; }

        public override string ToString() => $"{Plan}\n{State}\n{string.Join('\n', [.. Point?.Notes ?? [], .. Result.Notes])}";
    }
}
