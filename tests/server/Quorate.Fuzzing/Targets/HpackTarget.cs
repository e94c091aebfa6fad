using Quorate.Fuzzing.Engine;
using Quorate.Http.Http2;

namespace Quorate.Fuzzing.Targets;

/// <summary>Fuzzes the HPACK decoder. The input is a series of header blocks, each preceded by a length byte.</summary>
internal sealed class HpackTarget : Target
{
    public override string Name => "hpack";

    public override IReadOnlyList<byte[]> Words { get; } =
        [[0x82], [0x3f, 0xe1, 0x1f], [0x20], [0xbe], [0x40, 1, (byte)'a', 1, (byte)'b'], [0x7f, 0x00],
            [0xff, 0xff, 0xff, 0xff, 0x0f], [0x10]];

    /// <summary>The requests of RFC 7541, appendix C.3 and C.4.</summary>
    public override IEnumerable<byte[]> Samples() =>
    [
        Of("828684410f7777772e6578616d706c652e636f6d", "828684be58086e6f2d6361636865",
            "828785bf400a637573746f6d2d6b65790c637573746f6d2d76616c7565"),
        Of("828684418cf1e3c2e5f23a6ba0ab90f4ff", "828684be5886a8eb10649cbf", "828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf"),
    ];

    public override string Run(byte[] input)
    {
        var decoder = new HpackDecoder();
        string outcome = "";
        for (int place = 0; place < input.Length;)
        {
            int length = Math.Min(input[place], input.Length - place - 1);
            ReadOnlySpan<byte> block = input.AsSpan(place + 1, length);
            place += 1 + length;
            List<HeaderField> fields = [];
            try
            {
                bool fits = decoder.Decode(block, fields);
                Expect(fields.Sum(field => field.Size) <= HpackDecoder.MaxListSize, "more fields than allowed");
                var head = new RequestHead(fields, !fits);
                outcome += $"{head.IsValid} {Math.Min(fields.Count, 9)} ";
            }
            catch (Http2Exception error)
            {
                return outcome + error.Message;
            }
        }

        return outcome;
    }

    private static byte[] Of(params string[] blocks) =>
        [.. blocks.Select(Convert.FromHexString).SelectMany(block => (byte[])[(byte)block.Length, .. block])];
}
