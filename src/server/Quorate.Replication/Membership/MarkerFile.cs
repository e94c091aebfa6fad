using System.Text;
using Quorate.Protocol.Text;
using Quorate.Storage.Files;

namespace Quorate.Replication.Membership;

/// <summary>One text file of a <see cref="MemberMarkerFiles"/>. Changes are durable, and a crash leaves none half done.</summary>
internal sealed class MarkerFile(IFileSystem files, string directory, string name)
{
    private const int MaxLength = 64 * 1024;

    public string Path { get; } = $"{directory}/{name}";

    public bool Exists => files.FileExists(Path);

    /// <summary>Whether the file ends inside its first line. Every release ends each line that it writes.</summary>
    public bool IsTruncated => Exists && !ReadText().Contains('\n');

    /// <summary>Returns no lines if the file is missing, and at least one otherwise.</summary>
    public string[] Read() => Exists ? ReadText().TrimEnd().Split('\n', StringSplitOptions.TrimEntries) : [];

    public void Write(params string[] lines)
    {
        files.CreateDurableDirectory(directory);
        string temporary = $"{Path}.tmp";
        using (IFile file = files.Open(temporary, OpenMode.Create))
        {
            file.SetLength(0);
            file.Write(0, Encoding.UTF8.GetBytes(string.Concat(lines.Select(line => $"{line}\n"))));
            file.Sync();
        }

        files.Move(temporary, Path);
        files.SyncDirectory(directory);
    }

    /// <summary>Writes the lines, unless there are none, or the file has them already.</summary>
    public void Update(params string[] lines)
    {
        if (lines.Length > 0 && !Read().SequenceEqual(lines))
        {
            Write(lines);
        }
    }

    public void Delete()
    {
        if (Exists)
        {
            files.Delete(Path);
            files.SyncDirectory(directory);
        }
    }

    private string ReadText()
    {
        using IFile file = files.Open(Path, OpenMode.Read);
        var content = new byte[Math.Min(file.Length, MaxLength)];
        return FileText.Decode(content.AsSpan(0, file.Read(0, content))).Trim('\0');
    }
}
