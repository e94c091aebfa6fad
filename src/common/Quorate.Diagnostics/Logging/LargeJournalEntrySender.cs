using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Quorate.Diagnostics.Logging;

/// <summary>
/// Sends data of any length to another process on this host: writes it to a sealed file in memory, and passes the file's
/// descriptor through a socket.
/// </summary>
internal static unsafe partial class LargeJournalEntrySender
{
    private const int CloseOnExecute = 1;
    private const int AllowSealing = 2;
    private const int AddSeals = 1033;
    private const int AllSeals = 0b1111;
    private const int LevelOfSocket = 1;
    private const int Descriptors = 1;
    private const int NoSignal = 0x4000;

    /// <exception cref="SocketException">
    /// The file could not be created or written, or the socket did not take the descriptor, as when the receiver is gone.
    /// </exception>
    public static void Send(Socket socket, ReadOnlySpan<byte> data)
    {
        int file = Create("quorate-log", CloseOnExecute | AllowSealing);
        if (file < 0)
        {
            throw new SocketException((int)SocketError.MessageSize);
        }

        try
        {
            while (data.Length > 0)
            {
                fixed (byte* start = data)
                {
                    nint written = Write(file, start, data.Length);
                    data = written > 0 ? data[(int)written..] : throw new SocketException((int)SocketError.MessageSize);
                }
            }

            _ = Control(file, AddSeals, AllSeals);

            // The datagram contains nothing but the descriptor.
            var control = new ControlMessage
            {
                Length = sizeof(ControlMessage) - sizeof(int),
                Level = LevelOfSocket,
                Type = Descriptors,
                Descriptor = file
            };
            var message = new Message { Control = &control, ControlLength = sizeof(ControlMessage) };
            if (SendMessage((int)socket.Handle, &message, NoSignal) < 0)
            {
                throw new SocketException((int)SocketError.ConnectionRefused);
            }
        }
        finally
        {
            _ = Close(file);
        }
    }

    /// <summary>struct msghdr on 64-bit Linux.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Message
    {
        public void* Name;
        public nint NameLength;
        public void* Parts;
        public nint PartCount;
        public void* Control;
        public nint ControlLength;
        public int Flags;
    }

    /// <summary>struct cmsghdr with one descriptor, padded to the alignment of the next.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct ControlMessage
    {
        public nint Length;
        public int Level;
        public int Type;
        public int Descriptor;
        public int Padding;
    }

    [LibraryImport("libc", EntryPoint = "memfd_create", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Create(string name, int flags);

    [LibraryImport("libc", EntryPoint = "write")]
    private static partial nint Write(int file, byte* data, nint count);

    [LibraryImport("libc", EntryPoint = "fcntl")]
    private static partial int Control(int file, int command, int argument);

    [LibraryImport("libc", EntryPoint = "sendmsg")]
    private static partial nint SendMessage(int socket, Message* message, int flags);

    [LibraryImport("libc", EntryPoint = "close")]
    private static partial int Close(int file);
}
