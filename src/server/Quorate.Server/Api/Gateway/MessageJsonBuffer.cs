using System.Buffers;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Quorate.Protocol.Json;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// Converts an encoded message to JSON a few fields at a time, so that the text of a long list is never in memory as a whole.
/// </summary>
internal sealed class MessageJsonBuffer : IDisposable
{
    private const int PieceSize = 32 * 1024;

    /// <summary>Conversion pauses at this many bytes of text, so that the field which passes them usually fits a piece.</summary>
    private const int FillSize = PieceSize - 4096;

    private readonly ArrayBufferWriter<byte> _text = new();
    private readonly Utf8JsonWriter _writer;
    private readonly CodedInputStream _input;
    private readonly MessageDescriptor _type;
    private FieldDescriptor? _openArray;
    private bool _hasFields = true;
    private int _sent;

    /// <param name="isWhole">Whether to convert the whole message now, because the length of its text is needed.</param>
    public MessageJsonBuffer(byte[] message, MessageDescriptor type, bool isWhole)
    {
        (_input, _type) = (new CodedInputStream(message), type);
        _writer = new Utf8JsonWriter(_text, GatewayMethod.JsonOptions);
        _writer.WriteStartObject();
        Fill(isWhole ? int.MaxValue : FillSize);
    }

    /// <summary>The bytes of text that are converted but not written yet.</summary>
    public int Length => _text.WrittenCount - _sent;

    public int Capacity => _text.Capacity;

    /// <summary>Writes the next piece of the text. Returns false if it was the last.</summary>
    public bool WritePiece(IBufferWriter<byte> output)
    {
        if (Length == 0)
        {
            _text.ResetWrittenCount();
            _sent = 0;
            Fill(FillSize);
        }

        int count = Math.Min(Length, PieceSize);
        output.Write(_text.WrittenSpan.Slice(_sent, count));
        _sent += count;
        return _hasFields || Length > 0;
    }

    public void Dispose()
    {
        _writer.Dispose();
        _input.Dispose();
    }

    private void Fill(int length)
    {
        while (_hasFields && Length + _writer.BytesPending < length)
        {
            _hasFields = WireToJson.TryWriteField(_writer, _input, _type, ref _openArray);
        }

        if (!_hasFields)
        {
            _writer.WriteEndObject();
        }

        _writer.Flush();
    }
}
