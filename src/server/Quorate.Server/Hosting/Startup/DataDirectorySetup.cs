using Quorate.Diagnostics.Logging;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Joining;
using Quorate.Storage.Files;

namespace Quorate.Server.Hosting.Startup;

/// <summary>Checks the data directory before anything is started (spec 06 §7.3, §8.5).</summary>
internal static class DataDirectorySetup
{
    private const UnixFileMode Recommended = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <summary>
    /// Logs whether the directory contains a member. Throws a <see cref="StartException"/> if it cannot be used.
    /// </summary>
    public static void Inspect(string path, EtcdLog log)
    {
        string[] names;
        try
        {
            if (File.Exists(path))
            {
                throw new StartException("failed to list data directory", ("dir", path),
                    ("error", $"readdirent {path}: not a directory"));
            }

            names = Directory.Exists(path)
                ? [.. Directory.GetFileSystemEntries(path).Select(entry => Path.GetFileName(entry)!)]
                : [];
        }
        catch (UnauthorizedAccessException)
        {
            throw new StartException("failed to list data directory", ("dir", path),
                ("error", $"open {path}: permission denied"));
        }

        if (names.Contains(RestoredMember.UnfinishedDirectory))
        {
            throw new StartException(
                "the data directory is from an interrupted restore; run `etcdutl snapshot restore` again",
                ("data-dir", path));
        }

        bool hasMember = names.Contains("member"), hasProxy = names.Contains("proxy");
        if (hasProxy)
        {
            throw new StartException(hasMember
                ? "invalid datadir; both member and proxy directories exist"
                : "v2 http proxy has already been deprecated in 3.6");
        }

        foreach (string name in names.Except(["member", SpareLearnerData.AsideFolder]).Order(StringComparer.Ordinal))
        {
            log.Warn("found invalid file under data directory", ("filename", name), ("data-dir", path));
        }

        log.Info(hasMember ? "server has already been initialized" : "Initialize and start etcd server",
            ("data-dir", path), ("dir-type", hasMember ? "member" : "empty"));
    }

    /// <summary>
    /// Throws a <see cref="StartException"/> if the data directory has no member, but the same volume has one in the other usual
    /// layout. Without the setting data-dir, a volume that is the working directory has the data in its folder NAME.etcd. If the
    /// setting names the volume, the data is at its top. Images differ in this, and changing the image must not found a cluster.
    /// </summary>
    /// <param name="path">The data directory.</param>
    /// <param name="name">The name of the member.</param>
    public static void RefuseOtherLayout(string path, string name)
    {
        string own = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)), folder = $"{name}.etcd";
        string other = Path.GetFileName(own) == folder ? Path.GetDirectoryName(own)! : Path.Join(own, folder);
        if (!Directory.Exists(Path.Join(own, "member")) && Directory.Exists(Path.Join(other, "member", "snap")))
        {
            throw new StartException($"the data directory has no member, but {other} has one; to use it, set --data-dir or "
                + $"ETCD_DATA_DIR to {other}; to start empty, move its folder \"member\" away", ("data-dir", path));
        }
    }

    /// <summary>Creates the directory if it is missing, and checks that files can be written there.</summary>
    public static void Prepare(string path, EtcdLog log)
    {
        MakeWritable(path, "data", log);
        string member = Path.Combine(path, "member");
        if (Directory.Exists(member))
        {
            MakeWritable(member, "member", log);
        }
    }

    private static void MakeWritable(string path, string what, EtcdLog log)
    {
        string probe = Path.Combine(path, ".touch");
        string step = "";
        try
        {
            if (!Directory.Exists(path))
            {
                LocalFileSystem.Instance.CreateDurableDirectory(path);
            }
            else if (!OperatingSystem.IsWindows() && File.GetUnixFileMode(path) is var mode && mode != Recommended)
            {
                log.Warn("check file permission",
                    ("error", $"directory \"{path}\" exist, but the permission is \"{Describe(mode)}\". The recommended "
                    + "permission is \"-rwx------\" to prevent possible unprivileged access to the data"));
            }

            step = $"open {probe}: ";
            File.WriteAllBytes(probe, []);
            File.Delete(probe);
        }
        catch (IOException error) when (step.Length > 0 && FileErrors.IsDiskFull(error))
        {
            // The directory exists (step is set), but the disk is too full for the probe file. That must not prevent the start,
            // because the member can free space when it opens its files.
        }
        catch (UnauthorizedAccessException error)
        {
            throw new IOException($"cannot access {what} directory: {step}permission denied", error);
        }
        catch (IOException error)
        {
            throw new IOException($"cannot access {what} directory: {step}{error.Message}", error);
        }
    }

    private static string Describe(UnixFileMode mode)
    {
        const string Letters = "rwxrwxrwx";
        return "d" + string.Concat(Letters.Select((letter, index) => IsSet(Letters.Length - 1 - index) ? letter : '-'));

        bool IsSet(int bit) => ((int)mode & (1 << bit)) != 0;
    }
}
