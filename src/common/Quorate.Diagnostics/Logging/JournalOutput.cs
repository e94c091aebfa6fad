using System.Buffers.Binary;
using System.Globalization;
using System.Net.Sockets;
using System.Text;
using Quorate.Server.Hosting;

namespace Quorate.Diagnostics.Logging;

/// <summary>Writes to the systemd journal in its native protocol (systemd.io/JOURNAL_NATIVE_PROTOCOL).</summary>
internal sealed class JournalOutput : ILogOutput
{
    private const string Address = "/run/systemd/journal/socket";

    private readonly string _address;
    private Socket _socket;

    /// <summary>Throws an <see cref="OptionsException"/> if there is no journal.</summary>
    public JournalOutput(string address = Address)
    {
        _address = address;
        try
        {
            _socket = Connect();
        }
        catch (SocketException error)
        {
            string reason = File.Exists(address) ? error.Message : "no such file or directory";
            throw new OptionsException($"can't find journal (dial unixgram {address}: connect: {reason})");
        }
    }

    public void Write(LogLevel level, byte[] line)
    {
        byte[] message = Encode(level, line);
        try
        {
            Send(message);
        }
        catch (SocketException)
        {
            // The journal may have been restarted, and then listens on a new socket with the same name. Reconnect and send again.
            try
            {
                Socket socket = Connect();
                _socket.Dispose();
                _socket = socket;
                Send(message);
            }
            catch (SocketException)
            {
                // The journal is not running yet. The next line tries again.
            }
        }
    }

    public void Dispose() => _socket.Dispose();

    /// <summary>
    /// Encodes a line as a journal entry. Its field MESSAGE has its length in front, so that it may contain any bytes.
    /// </summary>
    private static byte[] Encode(LogLevel level, byte[] line)
    {
        int priority = level switch { LogLevel.Debug => 7, LogLevel.Info => 6, LogLevel.Warn => 4, LogLevel.Error => 3, _ => 2 };
        ReadOnlySpan<byte> text = line.AsSpan().TrimEnd((byte)'\n');
        byte[] fields = Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture,
            $"PRIORITY={priority}\nSYSLOG_IDENTIFIER=etcd\nPACKAGE=quorate\nMESSAGE\n"));
        var message = new byte[fields.Length + sizeof(ulong) + text.Length + 1];
        fields.CopyTo(message, 0);
        BinaryPrimitives.WriteUInt64LittleEndian(message.AsSpan(fields.Length), (ulong)text.Length);
        text.CopyTo(message.AsSpan(fields.Length + sizeof(ulong)));
        message[^1] = (byte)'\n';
        return message;
    }

    private Socket Connect()
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        try
        {
            socket.Connect(new UnixDomainSocketEndPoint(_address));
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Sends a message. One that is too long for a datagram is sent as a file in memory.</summary>
    private void Send(byte[] message)
    {
        try
        {
            _socket.Send(message);
        }
        catch (SocketException error) when (error.SocketErrorCode is SocketError.MessageSize
            or SocketError.NoBufferSpaceAvailable)
        {
            LargeJournalEntrySender.Send(_socket, message);
        }
    }
}
