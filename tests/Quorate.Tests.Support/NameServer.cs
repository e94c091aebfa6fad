using System.Net;
using System.Net.Sockets;
using DnsClient;

namespace Quorate.Tests.Support;

/// <summary>
/// A DNS server that answers queries for SRV records (RFC 1035 §4, RFC 2782). It reports a name without records as nonexistent.
/// </summary>
internal sealed class NameServer : IDisposable
{
    private readonly UdpClient _socket = new(new IPEndPoint(IPAddress.Loopback, 0));
    private readonly Dictionary<string, (ushort Priority, ushort Weight, ushort Port, string Target)[]> _records;

    public NameServer(Dictionary<string, (ushort Priority, ushort Weight, ushort Port, string Target)[]> records)
    {
        _records = records;
        Lookup = new LookupClient(new LookupClientOptions(Address) { UseCache = false });
        _ = AnswerAsync();
    }

    public ILookupClient Lookup { get; }

    public IPEndPoint Address => (IPEndPoint)_socket.Client.LocalEndPoint!;

    /// <summary>Whether it answers SERVFAIL for a name without records.</summary>
    public bool Fails { get; init; }

    /// <summary>Called for each query, before its answer is sent.</summary>
    public Action? Asked { get; init; }

    public void Dispose() => _socket.Dispose();

    private async Task AnswerAsync()
    {
        try
        {
            while (true)
            {
                UdpReceiveResult question = await _socket.ReceiveAsync();
                Asked?.Invoke();
                await _socket.SendAsync(Answer(question.Buffer), question.RemoteEndPoint);
            }
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The test has ended.
        }
    }

    private byte[] Answer(byte[] question)
    {
        const int HeaderLength = 12;
        List<string> labels = [];
        int place = HeaderLength;
        for (; question[place] != 0; place += question[place] + 1)
        {
            labels.Add(System.Text.Encoding.ASCII.GetString(question, place + 1, question[place]));
        }

        byte[] asked = question[HeaderLength..(place + 5)];
        var records = _records.GetValueOrDefault(string.Join('.', labels)) ?? [];
        byte missing = (byte)(Fails ? DnsHeaderResponseCode.ServerFailure : DnsHeaderResponseCode.NotExistentDomain);
        List<byte> answer = [question[0], question[1], 0x85, records.Length > 0 ? (byte)0 : missing,
            0, 1, 0, (byte)records.Length, 0, 0, 0, 0, .. asked];
        foreach ((ushort priority, ushort weight, ushort port, string target) in records)
        {
            byte[] name = [.. target.Split('.').SelectMany(Label), 0];
            answer.AddRange([0xc0, HeaderLength, 0, 33, 0, 1, 0, 0, 0, 60, 0, (byte)(name.Length + 6),
                (byte)(priority >> 8), (byte)priority, (byte)(weight >> 8), (byte)weight,
                (byte)(port >> 8), (byte)port, .. name]);
        }

        return [.. answer];
    }

    private static byte[] Label(string text) => [(byte)text.Length, .. System.Text.Encoding.ASCII.GetBytes(text)];
}
