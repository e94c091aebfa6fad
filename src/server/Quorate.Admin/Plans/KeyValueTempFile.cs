using System.Runtime.InteropServices;
using Google.Protobuf;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Plans;

/// <summary>Key-value pairs in a temporary file, for more data than should be in memory.</summary>
/// <param name="file">An empty stream to use in place of a temporary file; it is disposed with this object.</param>
internal sealed class KeyValueTempFile(Stream? file = null) : IDisposable
{
    private const int HugeValueBytes = 32 << 20;

    private readonly Stream _file = file ?? CreateTemporaryFile();

    /// <summary>The offset of the next write or read.</summary>
    public long Position
    {
        get => _file.Position;
        set => _file.Position = value;
    }

    /// <param name="tag">A number of the caller's choice, such as a line number, which <c>Read</c> returns with the pair.</param>
    public void Write(KeyValue pair, int tag)
    {
        // A value may be very large. It follows the encoded pair, so that neither writing nor reading has to copy it.
        byte[] bytes = new KeyValue(pair) { Value = ByteString.Empty }.ToByteArray();
        _file.Write(MemoryMarshal.AsBytes([bytes.Length, pair.Value.Length, tag]));
        _file.Write(bytes);
        _file.Write(pair.Value.Span);
    }

    public (KeyValue Pair, int Tag) Read()
    {
        Span<int> header = stackalloc int[3];
        _file.ReadExactly(MemoryMarshal.AsBytes(header));
        if (header[1] > HugeValueBytes)
        {
            // Free earlier copies of a huge value before another is allocated. An import reads each pair several times, and the
            // runtime would otherwise keep all those copies.
            GC.Collect();
        }

        byte[] bytes = new byte[header[0] + header[1]];
        _file.ReadExactly(bytes);
        KeyValue pair = KeyValue.Parser.ParseFrom(bytes.AsSpan(0, header[0]));
        pair.Value = UnsafeByteOperations.UnsafeWrap(bytes.AsMemory(header[0]));
        return (pair, header[2]);
    }

    public void Dispose() => _file.Dispose();

    /// <summary>
    /// Creates a temporary file that no other user can read, and that is gone even if the process is killed, because values may
    /// be secrets.
    /// </summary>
    public static FileStream CreateTemporaryFile()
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
