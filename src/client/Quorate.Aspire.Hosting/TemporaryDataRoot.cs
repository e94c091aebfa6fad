using Microsoft.Extensions.Hosting;

namespace Quorate.Aspire.Hosting;

/// <summary>
/// Holds the data directories that last for one run of the AppHost. A debugger often kills the AppHost before it can delete them.
/// So each AppHost keeps a file locked in its own directory, and at its start deletes the directories of earlier runs, which it
/// recognises by their unlocked files.
/// </summary>
internal sealed class TemporaryDataRoot : IDisposable
{
    private const string Prefix = "etcd-aspire-";
    private const string LockName = "apphost.lock";

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory(Prefix);
    private readonly FileStream _lock;

    public TemporaryDataRoot(IHostApplicationLifetime lifetime)
    {
        Array.ForEach(_root.Parent!.GetDirectories($"{Prefix}*"), DeleteIfUnlocked);
        _lock = File.Open(Path.Combine(_root.FullName, LockName), FileMode.CreateNew, FileAccess.Write, FileShare.None);

        // A length of one byte tells other AppHosts that the lock was taken. They leave a directory with an empty lock file
        // alone, because its owner may have created the file and not locked it yet.
        _lock.SetLength(1);

        // Clean up when the application stops, because DistributedApplication.Run does not dispose this service.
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

                // Delete the members' directories first, so that the lock file goes last. If this is interrupted, a later run
                // still finds the lock file and deletes the rest.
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
