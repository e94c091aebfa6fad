using System.Text;
using Quorate.CommandLine;
using Quorate.Storage.Files;

namespace Quorate.Etcdctl.Output;

/// <summary>Writes files that contain private keys. Every failure is a <see cref="CommandException"/>.</summary>
internal static class PrivateFile
{
    /// <summary>Creates a file that only its owner can read. It never replaces one.</summary>
    public static void Create(string path, string text) => Write(path, text, FileMode.CreateNew);

    /// <summary>
    /// Rewrites a file in place, so that its owner, its group and its links stay, and the service that uses it can still read it.
    /// Until that has succeeded, a second file has the new content.
    /// </summary>
    public static void Replace(string path, string text)
    {
        string spare = $"{path}.new";
        Create(spare, text);
        Write(path, text, FileMode.OpenOrCreate, $"; the new content is in {spare}");
        File.Delete(spare);
    }

    private static void Write(string path, string text, FileMode mode, string advice = "")
    {
        var options = new FileStreamOptions { Mode = mode, Access = FileAccess.Write, Share = FileShare.ReadWrite };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        bool isCreated = false;
        try
        {
            using var file = new FileStream(path, options);
            isCreated = mode == FileMode.CreateNew;
            if (!OperatingSystem.IsWindows() && File.GetUnixFileMode(file.SafeFileHandle).HasFlag(UnixFileMode.OtherRead))
            {
                Console.Error.WriteLine($"Warning: other users can read {path}, unless its directory is private.");
            }

            // One write covers all of the old content, so a program that starts meanwhile never finds the file empty.
            file.Write(Encoding.UTF8.GetBytes(text.PadRight(int.CreateSaturating(file.Length), '\n')));
            file.SetLength(Encoding.UTF8.GetByteCount(text));
            FileSync.Run(file);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            // A partial file is deleted, because the next attempt would refuse to replace it.
            if (isCreated)
            {
                File.Delete(path);
            }

            throw new CommandException(ExitCodes.Error, $"cannot write {path}: {error.Message.TrimEnd('.')}{advice}");
        }
    }
}
