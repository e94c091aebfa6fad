using System.Text.Json;
using System.Text.Unicode;

namespace Quorate.WebConsole;

/// <summary>Parses the body of a page's request.</summary>
internal static class RequestJson
{
    /// <summary>
    /// Bounds the memory for parsing, since a JsonDocument needs 12 bytes for each token. The largest valid request, with 128
    /// steps of an undo, has about half this many tokens.
    /// </summary>
    private const int MaxTokens = 8192;

    private const string InvalidText = "the request has invalid UTF-8 or a lone surrogate";

    /// <exception cref="FormatException">It is not an object, has too many tokens, or has invalid text.</exception>
    /// <exception cref="JsonException">It is not JSON.</exception>
    public static JsonDocument Parse(byte[] json)
    {
        var reader = new Utf8JsonReader(json);
        if (!reader.Read() || reader.TokenType != JsonTokenType.StartObject)
        {
            throw new FormatException("the request is not a JSON object");
        }

        for (int tokens = 1; reader.Read(); tokens++)
        {
            if (tokens == MaxTokens)
            {
                throw new FormatException($"the request has more than {MaxTokens} JSON tokens");
            }

            try
            {
                _ = reader.ValueIsEscaped ? reader.GetString() : null;
            }
            catch (InvalidOperationException error)
            {
                throw new FormatException(InvalidText, error);
            }
        }

        return Utf8.IsValid(json) ? JsonDocument.Parse(json) : throw new FormatException(InvalidText);
    }
}
