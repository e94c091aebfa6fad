using Quorate.Backup;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Restore;
using Quorate.Backup.Stores;
using Quorate.Client;
using Quorate.Diagnostics.Logging;
using Quorate.Server.Hosting;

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

    /// <summary>Whether to start each restored member and write to it. Otherwise the caller does that.</summary>
    public bool Writes { get; set; } = true;

    public Restored Run(RequestedRestorePoint request, bool keepsRevision = true)
    {
        var catalog = BackupCatalog.Load(store);
        var point = RestorePoint.Find(catalog, request);
        RestorePlan plan = BackupRestore.Plan(catalog, point, keepsRevision, DateTimeOffset.UtcNow);
        return Run(catalog, plan) with { Point = point };
    }

    public Restored Run(string token)
    {
        var catalog = BackupCatalog.Load(store);
        return Run(catalog, RestorePointToken.Parse(token, catalog));
    }

    private Restored Run(BackupCatalog catalog, RestorePlan plan)
    {
        if (Directory.Exists(DataDirectory))
        {
            Directory.Delete(DataDirectory, recursive: true);
        }

        using var target = RestoreDirectories.Claim(DataDirectory, wal: null);
        BackupRestore.Result result = BackupRestore.Run(catalog, plan, target, _cluster, (_, _, _) => { });
        ClusterState state = RestoredDatabase.Read(DataDirectory, hasHistory: plan.RaisedRevision == 0);
        Assert.Equal(Math.Max(plan.Revision, plan.RaisedRevision), state.Revision);
        string identity = File.ReadAllText($"{DataDirectory}/member/history");
        if (Writes)
        {
            Task.Run(() => WriteAsync(state)).GetAwaiter().GetResult();
        }

        return new Restored(state with { Revision = plan.Revision }, plan, result, identity);
    }

    private async Task WriteAsync(ClusterState state)
    {
        await using EtcdServer server = await EtcdServer.StartAsync(new EtcdServerOptions
        {
            Name = ModelledCluster.Name,
            DataDirectory = DataDirectory,
            ListenClientUrls = ["http://127.0.0.1:0"],
            ListenPeerUrls = ["http://127.0.0.1:0"],
            AdvertisePeerUrls = [peerUrl],
            Flags = { ["unsafe-no-fsync"] = "true" },
        });
        await using var client = new EtcdClient(ModelledCluster.OptionsFor(server.ClientUrls[0]));
        Assert.Equal(state.Revision + 1, await client.PutAsync("written", ""));
        Assert.Equal([.. state.Keys.Values.Select(pair => pair.Modified), state.Revision + 1],
            (await client.GetPrefixAsync("")).Select(pair => pair.ModRevision));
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
