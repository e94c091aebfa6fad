namespace Quorate.Tools.Tests;

/// <summary>Answers "yes" after something has happened.</summary>
internal sealed class Keyboard(Func<Task> beforeAnswer) : TextReader
{
    public override string ReadLine()
    {
        beforeAnswer().GetAwaiter().GetResult();
        return "yes";
    }
}
