using System.Runtime.InteropServices;

namespace Quorate.CommandLine;

/// <summary>
/// Standard output with the usual behaviour on Unix: if its reader has ended, the next write ends the process by SIGPIPE. .NET's
/// own stream ignores that, so a watch whose output goes to head(1) would never end. On Windows, that write ends the process with
/// the exit code 1.
/// </summary>
internal sealed unsafe partial class StandardOutput : Stream
{
    private const int BrokenPipe = 32;
    private const int Interrupted = 4;
    private const int SignalOfPipe = 13;
    private const int DefaultAction = 0;

    private StandardOutput()
    {
    }

    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    private static int TryAgain => OperatingSystem.IsMacOS() ? 35 : 11;

    /// <summary>Opens the stream with a buffer. The caller must flush it.</summary>
    public static Stream Open() => new BufferedStream(new StandardOutput(), 1 << 16);

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        while (buffer.Length > 0)
        {
            if (OperatingSystem.IsWindows())
            {
                buffer = buffer[WriteOnWindows(buffer)..];
                continue;
            }

            nint written;
            fixed (byte* start = buffer)
            {
                written = WriteTo(1, start, buffer.Length);
            }

            if (written >= 0)
            {
                buffer = buffer[(int)written..];
                continue;
            }

            int error = Marshal.GetLastPInvokeError();
            if (error == BrokenPipe)
            {
                _ = Handle(SignalOfPipe, DefaultAction);
                _ = Send(Environment.ProcessId, SignalOfPipe);
                Thread.Sleep(Timeout.Infinite);
            }
            else if (error == TryAgain)
            {
                // Another process that shares the terminal or pipe has made it non-blocking, and it is full. Wait and try again.
                Thread.Sleep(1);
            }
            else if (error != Interrupted)
            {
                throw new IOException($"write /dev/stdout: {Marshal.GetPInvokeErrorMessage(error)}");
            }
        }
    }

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Flush()
    {
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    /// <summary>Returns the number of bytes written.</summary>
    private static int WriteOnWindows(ReadOnlySpan<byte> buffer)
    {
        const int Output = -11, NoHandle = 6, PipeEnded = 109, PipeClosing = 232, PipeNotConnected = 233;
        if (WriteFile(GetStdHandle(Output), buffer, buffer.Length, out int written, 0) != 0)
        {
            // Old versions of the Windows console report the number of characters written, not of bytes. A blocking write to a
            // console takes all bytes, so the count is ignored there.
            return written > 0 && !Console.IsOutputRedirected ? buffer.Length : written;
        }

        int error = Marshal.GetLastPInvokeError();
        if (error is PipeEnded or PipeClosing or PipeNotConnected)
        {
            Environment.Exit(ExitCodes.Error);
        }

        // A Windows service has no standard output, so its handle is invalid. Discard the bytes as if they had been written.
        return error == NoHandle ? buffer.Length
            : throw new IOException($"write /dev/stdout: {Marshal.GetPInvokeErrorMessage(error)}");
    }

    [LibraryImport("kernel32")]
    private static partial nint GetStdHandle(int which);

    [LibraryImport("kernel32", SetLastError = true)]
    private static partial int WriteFile(nint file, ReadOnlySpan<byte> bytes, int count, out int written, nint overlapped);

    [LibraryImport("libc", EntryPoint = "write", SetLastError = true)]
    private static partial nint WriteTo(int file, byte* bytes, nint count);

    [LibraryImport("libc", EntryPoint = "signal")]
    private static partial nint Handle(int signal, nint action);

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int Send(int process, int signal);
}
