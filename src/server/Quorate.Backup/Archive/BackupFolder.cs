using System.Globalization;
using Quorate.Storage.Files;

namespace Quorate.Backup.Archive;

/// <summary>The folder of a backup: a file that says so, and a directory for each history without a gap.</summary>
internal sealed class BackupFolder : IDisposable
{
    public const string Marker = "README";

    private const string HistoryPrefix = "history-";
    private const string LockFile = "lock";
    private const string UnfinishedMarker = "lock.part";
    private const string MountedFileSystem = "lost+found";

    private static readonly LocalFileSystem s_files = LocalFileSystem.Instance;

    private readonly IFile? _lock;

    private BackupFolder(string path, IFile? held) => (Path, _lock) = (path, held);

    /// <summary>What the marker says.</summary>
    public static string MarkerText => """
        This folder is a backup of an etcd cluster, made by "etcdutl backup run".
        "etcdutl backup list", "verify" and "restore" read it. Each file "base-*.db" is a snapshot
        that "etcdutl snapshot restore" takes too. Do not change or rename anything in here.

        """;

    public string Path { get; }

    /// <summary>Opens a folder for reading, also while a backup runs.</summary>
    /// <exception cref="BackupException">It is no backup.</exception>
    public static BackupFolder Open(string path)
    {
        if (IsBackup(path))
        {
            return new BackupFolder(path, null);
        }

        throw new BackupException(Directory.Exists(path)
            ? $"{path} is no backup: it was not made by `etcdutl backup run`"
            : $"{path}: no such directory");
    }

    /// <summary>Opens a folder for writing, or makes it; nobody else can write there until it is disposed.</summary>
    /// <exception cref="BackupException">Another backup runs there, or it is something else.</exception>
    public static BackupFolder Claim(string path)
    {
        if (File.Exists(path) || (!IsBackup(path) && Directory.Exists(path)
            && s_files.List(path).Any(name => name is not (MountedFileSystem or LockFile or UnfinishedMarker))))
        {
            throw new BackupException($"{path} is no backup, and not empty: nothing was changed there");
        }

        BackupFiles.CreateDirectory(path);
        BackupFiles.Create($"{path}/{LockFile}", buffer: 0).Dispose();
        IFile held = s_files.Open($"{path}/{LockFile}", OpenMode.ReadWrite);
        if (!held.TryLock(LockKind.Record))
        {
            held.Dispose();
            throw new BackupException($"another `etcdutl backup run` writes to {path}");
        }

        var folder = new BackupFolder(path, held);
        try
        {
            folder.Prepare();
            return folder;
        }
        catch
        {
            folder.Dispose();
            throw;
        }
    }

    /// <summary>All histories, the oldest first.</summary>
    public IReadOnlyList<BackupHistory> Load() =>
        [.. Directories().Select(BackupHistory.Load).OfType<BackupHistory>()];

    /// <summary>Makes the directory of a new history.</summary>
    public string CreateHistory()
    {
        int last = Directories().Select(path => Number(System.IO.Path.GetFileName(path))).LastOrDefault();
        string path = $"{Path}/{HistoryPrefix}{(last + 1).ToString("D4", CultureInfo.InvariantCulture)}";
        BackupFiles.CreateDirectory(path);
        return path;
    }

    public void Dispose() => _lock?.Dispose();

    /// <summary>A damaged letter in the marker must not hide a backup.</summary>
    private static bool IsBackup(string path) => File.Exists($"{path}/{Marker}")
        && (File.ReadAllText($"{path}/{Marker}") == MarkerText || s_files.List(path).Any(name => Number(name) > 0));

    private static int Number(string name) => name.StartsWith(HistoryPrefix, StringComparison.Ordinal)
        && int.TryParse(name[HistoryPrefix.Length..], NumberStyles.None, CultureInfo.InvariantCulture, out int number)
        ? number : 0;

    private IEnumerable<string> Directories() => s_files.List(Path).Where(name => Number(name) > 0).OrderBy(Number)
        .Select(name => $"{Path}/{name}");

    /// <summary>Writes the marker, and removes what an interrupted backup left that is of no use.</summary>
    private void Prepare()
    {
        if (!IsBackup(Path))
        {
            using (FileStream marker = BackupFiles.Create($"{Path}/{UnfinishedMarker}", buffer: 0))
            {
                marker.Write(System.Text.Encoding.UTF8.GetBytes(MarkerText));
                marker.Flush(flushToDisk: true);
            }

            s_files.Move($"{Path}/{UnfinishedMarker}", $"{Path}/{Marker}");
            BackupFiles.SyncNames(Path);
        }

        foreach (string directory in Directories())
        {
            foreach (string name in BackupHistory.Unfinished)
            {
                s_files.Delete($"{directory}/{name}");
            }

            if (BackupHistory.Load(directory) is { } history)
            {
                history.Superseded.ToList().ForEach(s_files.Delete);
            }
            else
            {
                s_files.DeleteDirectory(directory);
            }
        }
    }
}
