using System.Text;
using Quorate.Storage.Files;

namespace Quorate.Replication.Membership;

/// <summary>Reads and writes the small text files in the directory <c>member</c>, which etcd ignores.</summary>
internal static class TextFiles
{
    private const int MaxLength = 64 * 1024;

    /// <summary>Returns no lines if the file is missing, and at least one otherwise.</summary>
    public static string[] ReadLines(this IFileSystem files, string path)
    {
        if (!files.FileExists(path))
        {
            return [];
        }

        using IFile file = files.Open(path, OpenMode.Read);
        var content = new byte[Math.Min(file.Length, MaxLength)];
        return Encoding.UTF8.GetString(content, 0, file.Read(0, content)).Trim('\0').Split('\n', StringSplitOptions.TrimEntries);
    }

    /// <summary>Replaces the content durably. A crash leaves the old or the new one.</summary>
    public static void WriteLines(this IFileSystem files, string path, params string[] lines)
    {
        string temporary = $"{path}.tmp";
        using (IFile file = files.Open(temporary, OpenMode.Create))
        {
            file.SetLength(0);
            file.Write(0, Encoding.UTF8.GetBytes(string.Concat(lines.Select(line => $"{line}\n"))));
            file.Sync();
        }

        files.Move(temporary, path);
        files.SyncDirectory(DurableDirectories.ParentOf(path));
    }
}
