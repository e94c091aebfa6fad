using System.Text;
using Quorate.CommandLine;
using Quorate.Diagnostics.Files;

namespace Quorate.Etcdctl.Output;

/// <summary>Writes files that contain private keys. A failure to write is thrown as a <see cref="CommandException"/>.</summary>
internal static class PrivateFile
{
    /// <summary>Creates a file that only its owner can read. It fails if the file exists already.</summary>
    public static void Create(string path, string text) => Write(path, text, FileMode.CreateNew);

    /// <summary>
    /// Rewrites a file in place, so that its owner, its group and its links stay, and the service that uses it can still read it.
    /// The new content is first saved in "PATH.new", which stays if the rewrite fails.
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

            // The file is not emptied first. One write, padded with line breaks, covers all of the old content, and the padding
            // is cut off afterwards. A program that starts meanwhile therefore never finds the file empty.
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
