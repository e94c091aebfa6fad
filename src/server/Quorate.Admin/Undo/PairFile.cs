using System.Runtime.InteropServices;
using Google.Protobuf;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Undo;

/// <summary>Key-value pairs in a temporary file, for more data than should be in memory.</summary>
internal sealed class PairFile : IDisposable
{
    private readonly FileStream _file = Create();

    /// <summary>The offset of the next write or read.</summary>
    public long Position
    {
        get => _file.Position;
        set => _file.Position = value;
    }

    /// <param name="tag">A number to keep with the pair.</param>
    public void Write(KeyValue pair, int tag)
    {
        byte[] bytes = pair.ToByteArray();
        _file.Write(MemoryMarshal.AsBytes([bytes.Length, tag]));
        _file.Write(bytes);
    }

    public (KeyValue Pair, int Tag) Read()
    {
        Span<int> header = stackalloc int[2];
        _file.ReadExactly(MemoryMarshal.AsBytes(header));
        byte[] bytes = new byte[header[0]];
        _file.ReadExactly(bytes);
        return (KeyValue.Parser.ParseFrom(bytes.AsSpan()), header[1]);
    }

    public void Dispose() => _file.Dispose();

    /// <summary>Values may be secrets: no other user can read the file, and it is gone even if the process is killed.</summary>
    private static FileStream Create()
    {
        string path = Path.Combine(Path.GetTempPath(), $"quorate-keys-{Guid.NewGuid():N}");
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.ReadWrite };
        if (OperatingSystem.IsWindows())
        {
            options.Options = FileOptions.DeleteOnClose;
            return new FileStream(path, options);
        }

        options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        var file = new FileStream(path, options);
        File.Delete(path);
        return file;
    }
}
