using Microsoft.Extensions.Hosting;

namespace Quorate.Aspire.Hosting;

/// <summary>
/// Holds the data directories that last for one run of the AppHost. Debuggers kill AppHosts, so each locks a file in its
/// directory, and deletes the directories that nobody has locked.
/// </summary>
internal sealed class TemporaryData : IDisposable
{
    private const string Prefix = "etcd-aspire-";
    private const string LockName = "apphost.lock";

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory(Prefix);
    private readonly FileStream _lock;

    public TemporaryData(IHostApplicationLifetime lifetime)
    {
        Array.ForEach(_root.Parent!.GetDirectories($"{Prefix}*"), DeleteIfUnlocked);
        _lock = File.Open(Path.Combine(_root.FullName, LockName), FileMode.CreateNew, FileAccess.Write, FileShare.None);

        // Others leave an empty file alone, because it may not be locked yet.
        _lock.SetLength(1);

        // DistributedApplication.Run does not dispose this service.
        lifetime.ApplicationStopped.Register(Dispose);
    }

    public string DirectoryOf(EtcdResource member) => Path.Combine(_root.FullName, member.Name);

    public void Dispose()
    {
        _lock.Dispose();
        DeleteIfUnlocked(_root);
    }

    private static void DeleteIfUnlocked(DirectoryInfo root)
    {
        try
        {
            var file = new FileInfo(Path.Combine(root.FullName, LockName));
            if (root.LinkTarget is null && file is { Exists: true, Length: > 0 })
            {
                file.Open(FileMode.Open, FileAccess.Write, FileShare.None).Dispose();

                // The lock file goes last, so that a later run can finish the job.
                Array.ForEach(root.GetDirectories(), member => member.Delete(recursive: true));
                root.Delete(recursive: true);
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The directory is in use, or belongs to another user.
        }
    }
}
