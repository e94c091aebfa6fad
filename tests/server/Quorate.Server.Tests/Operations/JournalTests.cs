using System.Buffers.Binary;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;
using Quorate.Diagnostics.Logging;

namespace Quorate.Server.Tests.Operations;

/// <summary>Log lines reach the systemd journal whatever their length, and also after the journal has restarted.</summary>
public sealed unsafe partial class JournalTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-journal-").FullName;

    private string Address => Path.Combine(_folder, "socket");

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData(10)]
    [InlineData(5_000_000)]
    [LinuxOnly]
    public void A_log_line_of_any_length_reaches_the_systemd_journal_intact(int length)
    {
        using Socket journal = Listen();
        using var output = new JournalOutput(Address);
        string line = new('x', length);
        output.Write(LogLevel.Warn, Encoding.UTF8.GetBytes(line + "\n"));
        Assert.Equal($"PRIORITY=4\nSYSLOG_IDENTIFIER=etcd\nPACKAGE=quorate\nMESSAGE\n{line}\n", Receive(journal));
    }

    [Fact]
    [LinuxOnly]
    public void Logging_to_the_systemd_journal_resumes_after_journald_restarts()
    {
        Socket first = Listen();
        using var output = new JournalOutput(Address);
        first.Dispose();
        File.Delete(Address);
        output.Write(LogLevel.Info, "lost\n"u8.ToArray());
        using Socket second = Listen();
        output.Write(LogLevel.Info, "seen\n"u8.ToArray());
        Assert.EndsWith("MESSAGE\nseen\n", Receive(second), StringComparison.Ordinal);
    }

    private Socket Listen()
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified) { ReceiveTimeout = 30_000 };
        socket.Bind(new UnixDomainSocketEndPoint(Address));
        return socket;
    }

    /// <summary>Receives one journal entry and returns it as text, without the binary length prefix of the message.</summary>
    private static string Receive(Socket journal)
    {
        var data = new byte[1 << 16];
        int* control = stackalloc int[16];
        nint received;
        fixed (byte* start = data)
        {
            nint* part = stackalloc nint[2] { (nint)start, data.Length };
            nint* message = stackalloc nint[7] { 0, 0, (nint)part, 1, (nint)control, 64, 0 };
            received = ReceiveMessage((int)journal.Handle, message, 0);
        }

        if (received == 0)
        {
            // A large entry arrives as a file descriptor, which follows the cmsghdr fields (length, level and type).
            using var file = new SafeFileHandle(control[4], ownsHandle: true);
            data = new byte[RandomAccess.GetLength(file)];
            received = RandomAccess.Read(file, data, 0);
        }

        ReadOnlySpan<byte> entry = data.AsSpan(0, (int)received);
        int place = entry.IndexOf("MESSAGE\n"u8) + "MESSAGE\n".Length;
        Assert.Equal((ulong)(entry.Length - place - sizeof(ulong) - 1), BinaryPrimitives.ReadUInt64LittleEndian(entry[place..]));
        return Encoding.UTF8.GetString(entry[..place]) + Encoding.UTF8.GetString(entry[(place + sizeof(ulong))..]);
    }

    [LibraryImport("libc", EntryPoint = "recvmsg")]
    private static partial nint ReceiveMessage(int socket, nint* message, int flags);
}
