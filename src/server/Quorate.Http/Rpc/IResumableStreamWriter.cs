namespace Quorate.Http.Rpc;

/// <summary>
/// The writer of a stream that its client opens again if it breaks, such as a watch. The handler counts the memory of the
/// responses itself, so that it can wait for memory before it makes them.
/// </summary>
internal interface IResumableStreamWriter
{
    /// <summary>
    /// Declares the stream resumable. From now on the writer does not charge responses to the memory budget, and a shortage ends
    /// the stream only with an error after which the client resumes it.
    /// </summary>
    void MakeResumable();

    /// <summary>Ends the stream at once, even in the middle of a response. Any thread may call it.</summary>
    void BreakOff();
}
