using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Capture;
using Quorate.Backup.Restore;
using Quorate.Backup.Tests.Stores;
using Quorate.Backup.Verification;
using Quorate.Client;
using Quorate.Etcdutl.Commands;
using Quorate.Server.Hosting;

namespace Quorate.Backup.Tests.Backups;

/// <summary>
/// A single-member cluster and its continuous backup, both inside the test process. The cluster keeps its id when it is wiped or
/// restored, like a real cluster that is restarted with the same flags.
/// </summary>
internal sealed class BackedUpMember : IAsyncDisposable
{
    /// <summary>The member and cluster ids are derived from this URL. Nothing listens on it or connects to it.</summary>
    private const string PeerUrl = "http://localhost:2380";

    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(1);

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-backup-").FullName;
    private EtcdServer? _server;
    private (CancellationTokenSource Stop, Task Task)? _run;
    private int _directories;

    public MemoryStore Store { get; } = new();

    public SettableClock Clock { get; } = new();

    public RecordedReport Report { get; private set; } = new();

    public EtcdClient Client { get; private set; } = null!;

    public string DataDirectory { get; private set; } = "";

    public bool HasBackupEnded => _run is { Task.IsCompleted: true };

    public BackupCatalog Catalog => BackupCatalog.LoadClaimed(Store);

    public static async Task<BackedUpMember> StartAsync()
    {
        var member = new BackedUpMember();
        await member.ReplaceClusterAsync();
        return member;
    }

    /// <summary>Stops the member, and starts a new member on another data directory.</summary>
    /// <param name="directory">The data directory; null for an empty one.</param>
    public async Task ReplaceClusterAsync(string? directory = null, bool forces = false)
    {
        await StopClusterAsync();
        DataDirectory = directory ?? NewDirectory();
        _server = await EtcdServer.StartAsync(new EtcdServerOptions
        {
            DataDirectory = DataDirectory,
            ListenClientUrls = ["http://127.0.0.1:0"],
            ListenPeerUrls = ["http://127.0.0.1:0"],
            AdvertisePeerUrls = [PeerUrl],
            InitialCluster = $"default={PeerUrl}",
            HeartbeatInterval = TimeSpan.FromMilliseconds(10),
            ElectionTimeout = TimeSpan.FromMilliseconds(100),
            Flags = { ["unsafe-no-fsync"] = "true", ["bcrypt-cost"] = "4", ["force-new-cluster"] = forces ? "true" : "false" },
        });
        Client = Connect(null, null);
    }

    public EtcdClient Connect(string? user, string? password) =>
        new(Patient.Options with
        {
            Endpoints = _server!.ClientUrls,
            CallTimeout = s_patience,
            User = user,
            Password = password,
        });

    /// <summary>Starts the backup, and waits until it has caught up with the cluster.</summary>
    public Task<DateTimeOffset> StartBackupAsync(TimeSpan? keep = null, long queueBytes = 1 << 28)
    {
        var source = Patient.Options with { Endpoints = _server!.ClientUrls, CallTimeout = s_patience };
        var options = new BackupRunOptions(source, TimeSpan.FromMilliseconds(20), TimeSpan.FromDays(1), keep)
        { Time = Clock, QueueBytes = queueBytes };
        var stop = new CancellationTokenSource();
        Report = new RecordedReport();
        _run = (stop, Task.Run(async () =>
        {
            using IDisposable claim = BackupCatalog.Claim(Store);
            await new BackupRunner(Store, options, Report).RunAsync(stop.Token);
        }));
        return SettleAsync();
    }

    public async Task StopBackupAsync()
    {
        if (_run is var (stop, task))
        {
            _run = null;
            await stop.CancelAsync();
            await task;
            stop.Dispose();
        }
    }

    /// <summary>
    /// Waits until the backup has saved the cluster's current keys and users. Returns a time that can be passed to a restore to
    /// get this state.
    /// </summary>
    public async Task<DateTimeOffset> SettleAsync()
    {
        DateTimeOffset moment = await AwaitReadingAsync();
        await AwaitReadingAsync();
        return moment;
    }

    /// <summary>Waits until the backup has saved the cluster's key-value hash for the current revision.</summary>
    public async Task AwaitHashAsync()
    {
        long revision = (await Client.RangeAsync("any")).Revision;
        await UntilAsync(() => Catalog.Histories[^1] is var history
            && history.Segments.Where(segment => segment.Through == revision)
            .Any(segment => history.TryRead(segment.Name, record => record.Hash?.Revision == revision) is not null));
    }

    /// <summary>Waits for a condition, but throws at once if the backup has failed.</summary>
    public Task UntilAsync(Func<bool> condition) => Eventually.HoldsAsync(
        () => condition() || (_run?.Task.Exception is { } failure ? throw failure : false), () => Report.Log);

    /// <summary>Restores the backup into a new data directory. The running cluster is not changed.</summary>
    public Restored Restore(RequestedRestorePoint request, bool isExact = false)
    {
        BackupCatalog catalog = Catalog;
        var point = RestorePoint.Find(catalog, request);
        Restored restored = RestoreAs(BackupRestore.Plan(catalog, point, isExact, Clock.GetUtcNow()));
        return restored with { Notes = string.Join('\n', [.. point.Notes, restored.Notes]) };
    }

    public Restored RestoreAs(RestorePlan plan)
    {
        string directory = NewDirectory();
        using var target = RestoreDirectories.Claim(directory, null);
        BackupRestore.Result result = BackupRestore.Run(Catalog, plan, target,
            NewCluster.Parse("default", PeerUrl, $"default={PeerUrl}", "etcd-cluster", UtlContext.Log), (_, _, _) => { });
        return new Restored(directory, plan.Revision, result.Token, string.Join('\n', result.Notes));
    }

    /// <summary>Returns the keys that a restore would produce, as "key=value key=value".</summary>
    public string KeysAt(RequestedRestorePoint request) => string.Join(' ', BackupKeyReader
        .Read(RestorePoint.Find(Catalog, request), Google.Protobuf.ByteString.CopyFrom(0), Google.Protobuf.ByteString.CopyFrom(0))
        .Select(pair => $"{pair.Key.ToStringUtf8()}={pair.Value.ToStringUtf8()}"));

    public string Refusal(RequestedRestorePoint request) => Assert.Throws<BackupException>(() => Restore(request)).Message;

    public (string Findings, string Faults) Verify(TimeSpan? maxAge = null)
    {
        var findings = new List<string>();
        BackupCheck.Result result = BackupCheck.Run(BackupCatalog.Load(Store), maxAge, Clock, findings.Add, (_, _, _) => { });
        return (string.Join('\n', findings), string.Join('\n', result.All));
    }

    /// <summary>Fills the backup store with files that earlier releases wrote.</summary>
    public void LoadRecorded(string name)
    {
        string root = Path.Join(AppContext.BaseDirectory, "Backups", "Recorded", name);
        foreach (string file in Directory.GetFiles(root, "*", SearchOption.AllDirectories))
        {
            Store.Files[Path.GetRelativePath(root, file).Replace('\\', '/')] = File.ReadAllBytes(file);
        }
    }

    public async ValueTask DisposeAsync()
    {
        Store.Before = null;
        await StopBackupAsync();
        await StopClusterAsync();
        Directory.Delete(_folder, recursive: true);
    }

    private async Task<DateTimeOffset> AwaitReadingAsync()
    {
        long since = Clock.GetUtcNow().ToUnixTimeMilliseconds() + 1;
        await UntilAsync(() => Catalog.Histories is [.., { Bases.Count: > 0 } history] && history.ReadEnd().Position is var end
            && IsRecent(end.CompleteUntil) && IsRecent(end.AuthAndMembersRead?.Time ?? 0) && end.Base.Length > 0
            && HasCopiedAccounts(history, end));
        return DateTimeOffset.FromUnixTimeMilliseconds(Clock.GetUtcNow().ToUnixTimeMilliseconds() + 1);

        bool IsRecent(long time) => since <= time && time <= Clock.GetUtcNow().ToUnixTimeMilliseconds();
    }

    private bool HasCopiedAccounts(BackupSeries history, Position end)
    {
        AuthAndMembers read = history.Segments.Reverse()
            .Select(segment => history.TryRead(segment.Name, record => record.AuthAndMembers is not null, needsData: true))
            .First(record => record is not null)!.AuthAndMembers;
        bool hasCopied = AuthAndMembersText.AccountsDigest(read) == end.AccountsDigest;

        // After users or roles have changed, the backup waits a while before it takes a new snapshot. Skip that wait.
        Clock.Pass(hasCopied ? TimeSpan.Zero : TimeSpan.FromMinutes(1));
        return hasCopied;
    }

    private string NewDirectory() => $"{_folder}/data{++_directories}";

    private async Task StopClusterAsync()
    {
        if (_server is not null)
        {
            await Client.DisposeAsync();
            await _server.DisposeAsync();
        }
    }

    public sealed record Restored(string Directory, long Revision, string Token, string Notes);
}
