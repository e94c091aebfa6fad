using System.Runtime.CompilerServices;
using Grpc.Core;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.CommandLine;
using Quorate.Storage.Files;

namespace Quorate.Backup.Capture;

/// <summary>
/// Takes the base snapshots of one history, while the changes are followed: the cluster may compact in less time than a large
/// snapshot takes, so the changes that come after it must be here before it is.
/// </summary>
internal sealed class BaseSnapshotTaker : IAsyncDisposable
{
    private static readonly TimeSpan s_firstPause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromMinutes(5);

    private static readonly LocalFileSystem s_files = LocalFileSystem.Instance;

    private readonly CancellationTokenSource _ended = new();
    private readonly RunOptions _options;
    private readonly RunReport _report;
    private readonly ulong _clusterId;
    private readonly long _start;
    private Task<Record?> _download = Task.FromResult<Record?>(null);
    private DateTimeOffset? _last;
    private long _notBefore;
    private TimeSpan _pause = s_firstPause;
    private int _next = 1;

    /// <param name="start">The revision that the history begins with.</param>
    /// <param name="last">When the newest snapshot was taken; null for never.</param>
    public BaseSnapshotTaker(string directory, ulong clusterId, long start, DateTimeOffset? last, RunOptions options,
        RunReport report)
    {
        (Directory, _clusterId, _start, _last, _options, _report) = (directory, clusterId, start, last, options, report);
    }

    /// <summary>That of the history.</summary>
    public string Directory { get; }

    /// <summary>A snapshot that waits for the changes up to its revision; null for none.</summary>
    public Record? Downloaded => _download.IsCompletedSuccessfully ? _download.Result : null;

    /// <summary>Begins a snapshot when it is time for one.</summary>
    public void StartIfDue()
    {
        // A clock that was set back says nothing of the last one's age.
        DateTimeOffset now = DateTimeOffset.UtcNow;
        bool isDue = _last is not { } last || now - last >= _options.BaseInterval || last - now > TimeSpan.FromMinutes(1);
        if (isDue && _download.IsCompleted && Downloaded is null && Environment.TickCount64 >= _notBefore)
        {
            _download = DownloadAsync(new SourceMember(_options.Sources[_next++ % _options.Sources.Count]));
        }
    }

    /// <summary>Makes the downloaded snapshot a part of the backup. All changes up to its revision must be saved.</summary>
    public void Publish(BackupHistory history)
    {
        Record info = Downloaded!;
        long revision = info.Base.Revision;
        string part = $"{Directory}/{BackupHistory.UnfinishedInfo}";
        using (var writer = new RecordWriter(part))
        {
            writer.Write(new Record { Time = info.Time, Head = new FileHead { ClusterId = _clusterId, After = revision } });
            writer.Write(info);
            writer.Complete();
        }

        s_files.Move(part, history.PathOfInfo(revision));
        s_files.Move($"{Directory}/{BackupHistory.UnfinishedBase}", history.PathOfBase(revision));
        BackupFiles.SyncNames(Directory);
        _download = Task.FromResult<Record?>(null);
        (_last, _pause) = (DateTimeOffset.FromUnixTimeMilliseconds(info.Time), s_firstPause);
        _report.ShowSnapshot(0, 0);
        _report.BaseRevision.Set(revision);
        _report.BaseAt.Set(info.Time / 1e3);
        _report.Info("saved base snapshot", ("revision", revision),
            ("size", GoText.Size(new FileInfo(history.PathOfBase(revision)).Length)), ("path", history.PathOfBase(revision)));
    }

    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync().ConfigureAwait(false);
        await ((Task)_download).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _ended.Dispose();
        s_files.Delete($"{Directory}/{BackupHistory.UnfinishedBase}");
    }

    private async Task<Record?> DownloadAsync(SourceMember source)
    {
        await using ConfiguredAsyncDisposable disposing = source.ConfigureAwait(false);
        try
        {
            _report.Info("taking a base snapshot", ("endpoint", source.Endpoint));
            Record info = await SnapshotDownload.RunAsync(source, _clusterId, $"{Directory}/{BackupHistory.UnfinishedBase}",
                _report.ShowSnapshot, _ended.Token).ConfigureAwait(false);
            return info.Base.Revision >= _start ? info
                : throw new IOException($"the snapshot has revision {info.Base.Revision}, and the changes begin after {_start}");
        }
        catch (Exception error) when (error is RpcException or EtcdException or IOException or UnauthorizedAccessException
            or OperationCanceledException)
        {
            if (!_ended.IsCancellationRequested)
            {
                _report.Failures.With("snapshot").Add();
                _report.Warn("failed to take a base snapshot; trying again", ("endpoint", source.Endpoint), ("in", _pause),
                    ("error", (error as RpcException)?.Status.Detail ?? error.Message));
            }

            s_files.Delete($"{Directory}/{BackupHistory.UnfinishedBase}");
            _report.ShowSnapshot(0, 0);
            _notBefore = Environment.TickCount64 + (long)_pause.TotalMilliseconds;
            _pause = _pause * 2 < s_longestPause ? _pause * 2 : s_longestPause;
            return null;
        }
    }
}
