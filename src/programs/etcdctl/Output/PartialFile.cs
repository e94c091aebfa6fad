using System.Text.RegularExpressions;
using Quorate.Diagnostics.Files;

namespace Quorate.Etcdctl.Output;

/// <summary>A file that is written under a temporary name, and replaces any file at its path only on <c>Commit</c>.</summary>
/// <remarks>
/// Each run has a name of its own, so runs that overlap never write to the same file. It locks that file while it writes. A file
/// without a lock was left by a killed run, and the next run deletes it, so that such files do not fill the disk.
/// </remarks>
internal sealed partial class PartialFile : IDisposable
{
    private readonly string _target;

    /// <summary>Creates the file, which only its owner can read.</summary>
    public PartialFile(string target)
    {
        DeleteAbandoned(Path.GetFullPath(target));
        (_target, Name) = (target, $"{target}.{Random.Shared.Next():x8}.part");
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, Share = FileShare.None };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        Stream = new FileStream(Name, options);
    }

    /// <summary>The temporary path.</summary>
    public string Name { get; }

    public FileStream Stream { get; }

    [GeneratedRegex(@"^(.*)\.[0-9a-f]{8}\.part$")]
    private static partial Regex TemporaryName { get; }

    public void Commit()
    {
        FileSync.Run(Stream);
        Stream.Dispose();
        File.Move(Name, _target, overwrite: true);
    }

    public void Dispose()
    {
        try
        {
            Stream.Dispose();
        }
        finally
        {
            File.Delete(Name);
        }
    }

    private static void DeleteAbandoned(string target)
    {
        string[] paths = [];
        Try(() => paths = Directory.GetFiles(Path.GetDirectoryName(target) ?? target, "*.part"));
        foreach (string path in paths.Where(path => TemporaryName.Match(path).Groups[1].Value == target))
        {
            Try(() => new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.None, 0, FileOptions.DeleteOnClose)
                .Dispose());
        }

        static void Try(Action step)
        {
            try
            {
                step();
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                // The file is in use or belongs to another user, or the directory cannot be listed. None of that hinders this
                // run.
            }
        }
    }
}
