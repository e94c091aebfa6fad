using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Quorate.Diagnostics.Logging;

/// <summary>
/// A file that every write appends to: on Unix through the system's append mode, and on Windows by asking for the current length
/// each time. logrotate's "copytruncate" truncates the file while it is open; a write at a remembered position, as in .NET's own
/// append mode, would then leave a hole before it.
/// </summary>
internal sealed unsafe partial class AppendedFile : IDisposable
{
    public const UnixFileMode DefaultMode = (UnixFileMode)0b110_110_110;

    private const int WriteOnly = 1;
    private const int Interrupted = 4;
    private const int NotFound = 2;
    private const int NotAllowed = 13;
    private const int IsDirectory = 21;

    private static readonly int s_wouldBlock = OperatingSystem.IsLinux() ? 11 : 35;

    private readonly SafeFileHandle _file;
    private readonly string _path;
    private bool _isPipe;

    /// <summary>Opens a file, and creates it if necessary.</summary>
    /// <param name="mode">The permissions of a new file, before the umask is applied.</param>
    /// <exception cref="IOException">The file cannot be created or opened.</exception>
    /// <exception cref="UnauthorizedAccessException">The file may not be written, or is a directory.</exception>
    public AppendedFile(string path, UnixFileMode mode = DefaultMode)
    {
        _path = path;
        if (OperatingSystem.IsWindows())
        {
            _file = File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete);
            return;
        }

        if (!OperatingSystem.IsLinux() && !Path.Exists(path))
        {
            // Create the file through .NET first. The C function open takes the mode as a variadic argument, which .NET cannot
            // pass on Apple's processors.
            var options = new FileStreamOptions { Mode = FileMode.OpenOrCreate, Access = FileAccess.Write };
            (options.Share, options.UnixCreateMode) = (FileShare.ReadWrite, mode);
            new FileStream(path, options).Dispose();
        }

        (int append, int create, int closeOnExecute) = OperatingSystem.IsLinux() ? (0x400, 0x40, 0x80000) : (0x8, 0, 0x1000000);
        _file = new SafeFileHandle(Open(path, WriteOnly | append | create | closeOnExecute, (int)mode), ownsHandle: true);
        if (_file.IsInvalid)
        {
            int error = Marshal.GetLastPInvokeError();
            string text = $"open {path}: {Marshal.GetPInvokeErrorMessage(error)}";
            throw error switch
            {
                NotFound => new FileNotFoundException(text),
                NotAllowed or IsDirectory => new UnauthorizedAccessException(text),
                _ => new IOException(text, error),
            };
        }
    }

    /// <summary>Uses a file descriptor of Unix, and leaves it open.</summary>
    public AppendedFile(int descriptor) =>
        (_file, _path) = (new SafeFileHandle(descriptor, ownsHandle: false), $"/dev/fd/{descriptor}");

    /// <summary>The current size of the file in bytes; 0 for a pipe or a device.</summary>
    public long Length
    {
        get
        {
            try
            {
                return _isPipe ? 0 : RandomAccess.GetLength(_file);
            }
            catch (NotSupportedException)
            {
                _isPipe = true;
                return 0;
            }
        }
    }

    /// <summary>
    /// Like <see cref="Write"/>, but if the disk fills up halfway, it truncates the file to its earlier length and throws, so
    /// that no partial line remains.
    /// </summary>
    public void WriteWhole(ReadOnlySpan<byte> data)
    {
        long before = Length;
        try
        {
            Write(data);
        }
        catch (IOException) when (Length > before)
        {
            RandomAccess.SetLength(_file, before);
            throw;
        }
    }

    /// <exception cref="IOException">The disk is full or has failed.</exception>
    public void Write(ReadOnlySpan<byte> data)
    {
        if (OperatingSystem.IsWindows())
        {
            RandomAccess.Write(_file, data, Length);
            return;
        }

        while (data.Length > 0)
        {
            nint written;
            fixed (byte* start = data)
            {
                written = WriteTo(_file, start, data.Length);
            }

            if (written < 0 && Marshal.GetLastPInvokeError() == s_wouldBlock)
            {
                // An inherited pipe can be in non-blocking mode. It is full at the moment, so wait and try again.
                Thread.Sleep(1);
            }
            else if (written < 0 && Marshal.GetLastPInvokeError() != Interrupted)
            {
                throw new IOException($"write {_path}: {Marshal.GetPInvokeErrorMessage(Marshal.GetLastPInvokeError())}");
            }

            data = data[(int)Math.Max(written, 0)..];
        }
    }

    public void Dispose() => _file.Dispose();

    [LibraryImport("libc", EntryPoint = "open", StringMarshalling = StringMarshalling.Utf8, SetLastError = true)]
    private static partial int Open(string path, int flags, int mode);

    [LibraryImport("libc", EntryPoint = "write", SetLastError = true)]
    private static partial nint WriteTo(SafeFileHandle file, byte* data, nint count);
}
